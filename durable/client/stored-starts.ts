// Stores an actor's starts as sends while their workflow has no replica. Each start is a transaction on the run's row, with
// the receipts that a replica would write. So a start commits once, also if its last replica has died while serving it.
// In PostgreSQL, a start whose order matters is stored as a request instead, behind the requests of SQL transactions.
import { areaLog } from '../../node/actor/log.ts'
import { RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { Kind } from '../kind/kind.ts'
import type { Envelope, Reply } from '../kind/protocol.ts'
import { checkRootKey } from '../kind/run-names.ts'
import type { StartMode } from '../kind/run-requests.ts'
import { hasEnded } from '../kind/run-state.ts'
import { modeOf, readStartOptions, startCall } from '../kind/start-options.ts'
import { packOrder, StoredChain } from '../kind/start-order.ts'
import type { RunStartOptions } from '../kind/workflow-types.ts'
import { numberAfter, type StoredInbox } from '../store/inbox.ts'
import { schemaOf } from '../store/migrations.ts'
import { openStore } from '../store/open-store.ts'
import type { Store } from '../store/store.ts'
import { Batcher, storeRefusal } from '../transaction/batches.ts'
import { callOf, withCheckedArguments } from '../transaction/call.ts'
import { Calls } from '../transaction/calls.ts'
import type { Transaction } from '../transaction/transaction.ts'
import { newId } from '../transaction/invocation.ts'
import { checkStart } from '../workflow/format/check-start.ts'
import { never } from '../workflow/replay/effects.ts'
import { encodeValue } from '../workflow/format/journal.ts'
import { asRun, clearRun, isInUse, isStarted, newRun, type Run } from '../workflow/format/run.ts'
import { startOf } from '../workflow/read/stored-start.ts'

interface StartAttempt {
  readonly kind: Kind
  readonly name: string
  readonly envelope: Envelope
  readonly args: readonly unknown[]
  /** The id of the workers' store, if that is known. */
  readonly storeId: string | undefined
}

interface Opened {
  readonly store: Store
  readonly calls: Calls
  /** Set in PostgreSQL. */
  readonly findRequests: ((path: string) => Promise<Requests>) | undefined
}

/** The requests that wait for one run in the store's inbox. */
interface Requests {
  /** The name of the last request. */
  readonly last: string | undefined
  readonly hasStart: boolean
}

export class StoredStarts {
  readonly #runtime: ActorRuntime
  readonly #url: string
  readonly #standIns = new WeakMap<Kind, Kind>()
  readonly #chain = new StoredChain()
  #opening: Promise<Opened> | undefined

  constructor(runtime: ActorRuntime, url: string) {
    this.#runtime = runtime
    this.#url = url
    runtime.atEnd(async () => {
      // If the store could not be opened, the starts have already reported that.
      const opened = await this.#opening?.catch(() => undefined)
      await opened?.store[Symbol.asyncDispose]()
    })
  }

  /** @throws RemoteActorError if the arguments are refused, as from a replica */
  async serve({ kind, name, envelope, args, storeId }: StartAttempt): Promise<Reply> {
    const scope = currentScope()
    scope.throwIfCancelled()
    this.#opening ??= this.#runtime.scope.runInStartContext(() => this.#open(kind))
    const opened = await untilCancelled(scope, this.#opening.catch(storeRefusal))
    if ('code' in opened) return opened
    const { store, calls, findRequests } = opened
    if (storeId !== undefined && storeId !== store.id) {
      const message = `no actor serves '${kind.name}', and the last had another store than ${store.location}: give both the same`
      return { code: 'STORE_MISMATCH', message }
    }
    try {
      const call = callOf(this.#standInFor(kind, store), name, envelope, args, undefined)
      const checked = await withCheckedArguments(call)
      const requests = findRequests && (await untilCancelled(scope, findRequests(call.path).catch(storeRefusal)))
      if (requests !== undefined && 'code' in requests) return requests
      // The row is loaded first. Otherwise a duplicate could at first seem new, and become the next start's `previous`.
      return await calls.serve({ ...checked, args: [requests, ...checked.args] }, false)
    } catch (error) {
      scope.throwIfCancelled()
      throw new RemoteActorError(this.#runtime.self, [], error, '')
    }
  }

  async #open({ meta }: Kind): Promise<Opened> {
    try {
      const store = await openStore(this.#url, { from: [meta.url] })
      const inbox = await schemaOf(store)?.inbox?.(store.id)
      return { store, calls: callsOn(store), findRequests: inbox && requestFinder(inbox) }
    } catch (error) {
      this.#opening = undefined
      throw error
    }
  }

  /** A copy of a workflow's kind whose functions only store a start. */
  #standInFor(kind: Kind, { location }: Store): Kind {
    const known = this.#standIns.get(kind)
    if (known !== undefined) return known
    const start = (self: Transaction, requests: Requests | undefined, ...args: unknown[]): boolean =>
      this.#start(kind, self, requests, args, undefined)
    const startWith = (
      self: Transaction,
      requests: Requests | undefined,
      options: RunStartOptions,
      ...args: unknown[]
    ): boolean => this.#start(kind, self, requests, args, modeOf(readStartOptions(options)))
    const options = { initial: kind.initial, args: { start: kind.schemasOf('start') } }
    const functions = new Map<string, unknown>(Object.entries({ start, startWith })) as Kind['functions']
    const standIn = new Kind(kind.meta, kind.name, functions, options, kind)
    this.#standIns.set(kind, standIn)
    areaLog('store').warn(
      `starts of '${kind.name}' wait in ${location} until an actor has that workflow in its modules`,
    )
    return standIn
  }

  #start(
    kind: Kind,
    self: Transaction,
    requests: Requests | undefined,
    args: readonly unknown[],
    mode: StartMode | undefined,
  ): boolean {
    checkRootKey(self.key)
    const times = this.#chain.timesOf(kind.name, self.startOrder, self.now)
    const replaces = mode?.replace === true
    // Calls do not wait for a send, so a signal or a read would still find the old run.
    if (replaces && requests === undefined && isReplaceable(asRun(self.state))) clearRun(self)
    const run = asRun(self.state)
    if (!replaces && (isStarted(run) || requests?.hasStart === true)) {
      this.#chain.recordDuplicate(times)
      return false
    }
    checkStart(kind, args)
    const isRequest = requests !== undefined && (replaces || requests.last !== undefined)
    // A request without `replace` must not set the mark, or the replica would drop that request as a duplicate.
    if (run.status === 'new' && (replaces || !isRequest)) run.isStarting = true
    if (kind.workflow!.limits !== undefined) this.#chain.recordStored(kind.name, times)
    const origin = { trace: currentTracing()?.trace, order: packOrder(times) }
    if (isRequest) {
      const payload = encodeValue({ type: 'start', args, mode, origin }, `the start of ${kind.name}`)
      self.addRequest(numberAfter(requests.last, newId()), [times.at, payload])
    } else {
      const send = self.sendTo(kind.name, self.key, startCall(args, origin, mode))
      if (replaces && run.begunAt === undefined) run.replacingSend = send
    }
    return true
  }
}

function isReplaceable(run: Run): boolean {
  return hasEnded(run) && !isInUse(run) && run.successor === undefined
}

function requestFinder(inbox: StoredInbox): (path: string) => Promise<Requests> {
  const lookUps = new Batcher(async (paths: string[]) => await inbox.lastRequests(paths))
  return async (path) => {
    const last = await lookUps.ask(path)
    const requests = last === undefined ? [] : await inbox.ofRun(path)
    return { last, hasStart: requests.some((request) => startOf(request, newRun()) !== undefined) }
  }
}

/** Runs transactions without a replica, so the hooks do nothing. The first replica to start computes the rows' fields. */
function callsOn(store: Store): Calls {
  return new Calls({
    store,
    now: () => Math.floor(wallTime()),
    committed() {},
    refused() {},
    checkTarget() {},
    fieldsOf: () => undefined,
    keepsKey: async () => false,
    findCycle: never,
  })
}
