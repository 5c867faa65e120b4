// Sends the starts of `startMany`. A batch is only their first attempt: a start without an answer is repeated as a single call.
import { StartsFailed } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { decode } from '../../rpc/codec/codec.ts'
import type { Kind } from '../kind/kind.ts'
import { type BatchedStart, ENTITY_CALL_MS, isAnswer, mayHaveCommitted, type Reply } from '../kind/protocol.ts'
import type { StartMode } from '../kind/run-requests.ts'
import { newId, Invocation } from '../transaction/invocation.ts'
import { Attempts } from './attempts.ts'
import { checkStarts } from './check-starts.ts'
import type { EntityClient } from './client.ts'
import { loadClient } from './handle.ts'
import type { ListedStart, StartList } from './start-list.ts'

/** How a start's attempt in a batch has ended. Null means that the answer was lost, so the start may have committed. */
type Outcome = Reply | null | 'unsent'

interface Pending {
  readonly key: string
  readonly sent: BatchedStart
  readonly outcome: PromiseWithResolvers<Outcome>
}

export class StartSender {
  /** Sets the result of each start. @throws InvalidArgument before any is sent, StartsFailed, or Cancelled */
  async send(kind: Kind, list: StartList, mode: StartMode | undefined): Promise<void> {
    const scope = currentScope()
    const client = await loadClient()
    await checkStarts(kind, list)
    for (const starts of list.batches()) {
      scope.throwIfCancelled()
      const batch = new Batch(client, kind, mode)
      const settling = Promise.allSettled(starts.map((start) => batch.add(start)))
      await batch.send()
      for (const [at, outcome] of (await settling).entries()) {
        if (outcome.status === 'fulfilled') continue
        scope.throwIfCancelled()
        throw new StartsFailed(kind.name, starts[at]!.index, list.results(), outcome.reason)
      }
    }
  }
}

/** Starts that share one request to each replica. */
class Batch {
  readonly #client: EntityClient
  readonly #workflow: string
  /** Whether the runs go one at a time. One replica then gets all starts, because the starts at a slow replica would be overtaken. */
  readonly #isSerial: boolean
  readonly #mode: StartMode | undefined
  readonly #name: string
  readonly #functionId: string
  readonly #pending: Pending[] = []
  /** The receipts must outlast the batch, and then a single call. */
  readonly #expires = Math.ceil(wallTime() + 2 * ENTITY_CALL_MS + 1)
  /** Starts inside a step or an entity's function are not batched. They need ids, so that a repeat gets the same results. */
  readonly #isNested = Invocation.current() !== undefined

  constructor(client: EntityClient, kind: Kind, mode: StartMode | undefined) {
    const { limits } = kind.workflow!
    this.#client = client
    this.#workflow = kind.name
    this.#isSerial = limits?.atOnce === 1 || limits?.total?.atOnce === 1
    this.#mode = mode
    this.#name = mode === undefined ? 'start' : 'startWith'
    this.#functionId = `${kind.name}#${this.#name}`
  }

  /** Resolves when the start has its result. Call {@link send} after adding all starts. */
  async add(start: ListedStart): Promise<void> {
    const args = decode(start.encodedArgs) as unknown[]
    if (this.#mode !== undefined) args.unshift(this.#mode)
    start.result = (await this.#call(start, args)) as boolean
  }

  /** Never rejects. Each start gets its own error. */
  async send(): Promise<void> {
    if (this.#isSerial && this.#pending.length > 0) return await this.#settle(this.#pending)
    const replicas = this.#client.directory.replicasOf(this.#workflow)
    const groups = Map.groupBy(this.#pending, ({ key }) => replicas.choose(key, this.#functionId))
    await Promise.all(groups.values().map((group) => this.#settle(group)))
  }

  #call({ key, path }: ListedStart, args: unknown[]): Promise<unknown> {
    const client = this.#client
    const name = this.#name
    const target = { kind: this.#workflow, key, path }
    const starter = client.starterOf(this.#workflow, name)
    if (this.#isNested || starter === undefined) return client.run(target, name, args, NO_OPTIONS)
    return starter.inOrder(async (startOrder) => {
      const attempt = { callId: newId(), expires: this.#expires }
      const fields = [key, attempt.callId, 0, attempt.expires, false, null, []] as const
      const envelope = startOrder === undefined ? fields : ([...fields, undefined, startOrder] as const)
      const outcome = Promise.withResolvers<Outcome>()
      this.#pending.push({ key, sent: [envelope, ...args], outcome })
      const reply = await outcome.promise
      if (reply === 'unsent') return await client.call(target, { name, args, starter, startOrder }, NO_OPTIONS)
      if (reply !== null && isAnswer(reply)) return reply[0]
      const unanswered = reply === null || mayHaveCommitted(reply) ? attempt : undefined
      return await client.call(target, { name, args, starter, startOrder, unanswered }, NO_OPTIONS)
    })
  }

  async #settle(group: readonly Pending[]): Promise<void> {
    const limits = { signals: [], timeoutMs: ENTITY_CALL_MS }
    const scope = new CallScope(currentScope(), new CancelScope(), limits, `calling ${this.#functionId}`)
    try {
      const outcomes = await this.#request(group, scope)
      for (const [at, { outcome }] of group.entries()) outcome.resolve(outcomes[at] ?? null)
    } catch (error) {
      const explained = scope.explain(error)
      for (const { outcome } of group) outcome.reject(explained)
    } finally {
      scope.close()
    }
  }

  /** @throws Cancelled */
  async #request(group: readonly Pending[], scope: CallScope): Promise<readonly Outcome[]> {
    const client = this.#client
    const functionId = this.#functionId
    const replicas = client.directory.replicasOf(this.#workflow)
    const replica = await new Attempts(replicas, functionId, group[0]!.key, scope).nextIfAny()
    if (replica === undefined) return group.map(() => 'unsent')
    client.starterOf(this.#workflow, this.#name)!.lastReplica = replica.record
    try {
      return await client.send<Outcome[]>(replicas, replica, functionId, [group.map(({ sent }) => sent)], scope)
    } catch (error) {
      scope.throwIfCancelled()
      // If the error lasts, each start's single call reports it.
      return group.map(() => (wasRefused(error) ? 'unsent' : null))
    }
  }
}
