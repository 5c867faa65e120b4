// Sends notices between replicas: about timers, changed rows and queues. A lost notice costs only time, because a poll of
// the store finds the same facts.
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { isClockFaked } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Member } from '../../patterns/service/member.ts'
import { type ArgumentsOf, ask, type ValueBuiltin } from '../../rpc/functions/define-builtin.ts'

type Receiver<News> = (peer: string, news: News) => Promise<void>

/** The receivers of the replicas in this process, by built-in and peer id. */
export const localReceivers: Map<string, Receiver<unknown>> = new Map()

/** Lets replicas in this process deliver a built-in's notices directly. A fake clock does not wait for a connection. */
export function receiveLocally<B extends ValueBuiltin>(
  { scope, self }: ActorRuntime,
  builtin: B,
  receive: Receiver<ArgumentsOf<B>[0]>,
): void {
  const key = `${builtin.name} ${self.id}`
  localReceivers.set(key, async (peer, news) => await scope.run(() => receive(peer, news as ArgumentsOf<B>[0])))
  scope.onCancel(() => localReceivers.delete(key))
}

/** The notices of one type that wait for one replica. A subclass keeps them, and this class sends one request at a time. */
export abstract class Outbox {
  protected readonly runtime: ActorRuntime
  protected readonly replica: Member
  readonly #subject: string
  #busySince: number | undefined

  /** @param subject names the notices in the log */
  constructor(runtime: ActorRuntime, replica: Member, subject: string) {
    this.runtime = runtime
    this.replica = replica
    this.#subject = subject
  }

  protected abstract get isEmpty(): boolean

  /** Removes the notices of one request, and sends them. */
  protected abstract sendNext(): Promise<void>

  /** Drops all notices, after a request has failed. */
  protected abstract discard(): void

  /** For how long this outbox has been sending without a break. */
  protected get busyMs(): number {
    return this.#busySince === undefined ? 0 : performance.now() - this.#busySince
  }

  /** Sends in the background until the outbox is empty. */
  protected flush(): void {
    if (this.#busySince !== undefined) return
    this.#busySince = performance.now()
    // A request is never cancelled, because an unanswered cancel would get a replica killed that is only busy.
    const scope = CancelScope.beside(this.runtime.scope)
    void outsideScopes(() => scope.run(async () => await this.#sendAll()))
  }

  /** Calls a built-in of the replica. Under a fake clock it calls any local receiver instead, which returns nothing. */
  protected request<B extends ValueBuiltin>(builtin: B, ...args: ArgumentsOf<B>): Promise<unknown> {
    const { record, portal } = this.replica
    const local = isClockFaked() ? localReceivers.get(`${builtin.name} ${record.peerId}`) : undefined
    return local === undefined ? ask(portal, builtin, ...args) : local(this.runtime.self.id, args[0])
  }

  async #sendAll(): Promise<void> {
    // The other notices of this commit or page join the request.
    await Promise.resolve()
    try {
      while (!this.isEmpty && !this.runtime.scope.cancelled) await this.sendNext()
    } catch (error) {
      this.discard()
      areaLog('store').debug(`${this.#subject} for ${this.replica.record.name} were lost: ${describeError(error)}`)
    } finally {
      this.#busySince = undefined
    }
  }
}
