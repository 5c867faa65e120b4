// Stores an actor's starts as sends while their workflow has no replica. It runs each as a transaction on the run's row, with
// the receipts that a replica would write. So a start commits once, also if its last replica has died while serving it.
import { areaLog } from '../../node/actor/log.ts'
import { setNewest } from '../../node/async/bounded.ts'
import { RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Self } from '../kind/entity-types.ts'
import { Kind } from '../kind/kind.ts'
import type { Envelope, Reply } from '../kind/protocol.ts'
import { checkRootKey } from '../kind/run-names.ts'
import type { StartMode, StartOrder } from '../kind/run-requests.ts'
import { modeOf, readStartOptions, startCall } from '../kind/start-options.ts'
import { nextTicket } from '../kind/start-order.ts'
import type { RunStartOptions } from '../kind/workflow-types.ts'
import { openStore } from '../store/open-store.ts'
import type { Store } from '../store/store.ts'
import { storeRefusal } from '../transaction/batches.ts'
import { callOf, withCheckedArguments } from '../transaction/call.ts'
import { Calls } from '../transaction/calls.ts'
import { Transaction } from '../transaction/transaction.ts'
import { checkStart } from '../workflow/check-start.ts'
import { never } from '../workflow/effects.ts'
import { asRun, isStarted } from '../workflow/run.ts'

const REMEMBERED_DUPLICATES = 1_000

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
}

export class StoredStarts {
  readonly #runtime: ActorRuntime
  readonly #url: string
  readonly #standIns = new WeakMap<Kind, Kind>()
  /** By workflow. However old that start is, it may still be in the store, and arrive together with the next. */
  readonly #lastTickets = new Map<string, number>()
  /** By ticket, the predecessor of each duplicate. No dispatcher will see those tickets. */
  readonly #duplicates = new Map<number, number | undefined>()
  #opening: Promise<Opened> | undefined

  constructor(runtime: ActorRuntime, url: string) {
    this.#runtime = runtime
    this.#url = url
    runtime.atEnd(async () => {
      // The starts have reported a failure to open it.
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
    const { store, calls } = opened
    if (storeId !== undefined && storeId !== store.id) {
      const message = `no actor serves '${kind.name}', and the last had another store than ${store.location}: give both the same`
      return { code: 'STORE_MISMATCH', message }
    }
    try {
      const call = callOf(this.#standInFor(kind, store), name, envelope, args, undefined)
      // A duplicate that has first passed for new would be named as the next start's predecessor.
      return await calls.serve(await withCheckedArguments(call), false)
    } catch (error) {
      scope.throwIfCancelled()
      throw new RemoteActorError(this.#runtime.self, [], error, '')
    }
  }

  async #open({ meta }: Kind): Promise<Opened> {
    try {
      const store = await openStore(this.#url, { from: [meta.url] })
      return { store, calls: callsOn(store) }
    } catch (error) {
      this.#opening = undefined
      throw error
    }
  }

  /** A copy of a workflow's kind whose functions only store a start. */
  #standInFor(kind: Kind, { location }: Store): Kind {
    const known = this.#standIns.get(kind)
    if (known !== undefined) return known
    const start = (self: Self<unknown>, ...args: unknown[]): boolean => this.#start(kind, self, args, undefined)
    const startWith = (self: Self<unknown>, options: RunStartOptions, ...args: unknown[]): boolean =>
      this.#start(kind, self, args, modeOf(readStartOptions(options)))
    const options = { initial: kind.initial, args: { start: kind.schemasOf('start') } }
    const standIn = new Kind(kind.meta, kind.name, new Map(Object.entries({ start, startWith })), options, kind)
    this.#standIns.set(kind, standIn)
    areaLog('store').warn(
      `starts of '${kind.name}' wait in ${location} until an actor has that workflow in its modules`,
    )
    return standIn
  }

  #start(kind: Kind, self: Self<unknown>, args: readonly unknown[], mode: StartMode | undefined): boolean {
    checkRootKey(self.key)
    const run = asRun(self.state)
    const [ticket, after] = this.#orderOf(kind, self)
    if (isStarted(run) && mode?.replace !== true) {
      setNewest(this.#duplicates, ticket, after, REMEMBERED_DUPLICATES)
      return false
    }
    checkStart(kind, args)
    if (run.status === 'new') run.isStarting = true
    if (kind.workflow!.limits !== undefined) this.#lastTickets.set(kind.name, ticket)
    const origin = { trace: currentTracing()?.trace, order: [ticket, after] as const }
    Transaction.sendTo(self, kind.name, self.key, startCall(args, origin, mode))
    return true
  }

  #orderOf({ name }: Kind, self: Self<unknown>): StartOrder {
    const [ticket, after = this.#lastTickets.get(name)] = Transaction.startOrderOf(self) ?? [nextTicket(self.now)]
    return [ticket, after !== undefined && this.#duplicates.has(after) ? this.#duplicates.get(after) : after]
  }
}

/** There is no replica to tell or to wait for. The first one computes the rows' fields. */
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
