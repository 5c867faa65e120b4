import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { registerCaller } from '../../nursery/runtime/drain.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { MemberLoad } from './balancer.ts'

/** Milliseconds that calls wait for a member's first answer before they choose again. @limit Internal */
const REGISTER_MS = 1_000

/** One incarnation of an actor in a group, as a caller sees it. */
export class Member extends MemberLoad {
  record: ActorRecord
  portal: Portal
  /** Whether the member will tell this actor before it drains. Only then does it get calls. */
  isRegistered = false
  isDraining = false
  /** The router's handler of results, shared by all calls to this member. */
  onResult: ((value: unknown) => unknown) | undefined
  #isTiming = false
  /** The ids in its last list of functions. */
  #functions: ReadonlySet<string> | undefined
  readonly #runtime: ActorRuntime
  #request: Promise<void> | undefined
  #wait: Promise<void> | undefined

  constructor(runtime: ActorRuntime, record: ActorRecord) {
    super(record.peerId)
    this.#runtime = runtime
    this.record = record
    this.portal = runtime.rpc.portal(targetOf(record))
  }

  /** Samples the latency of a call. Only one call is timed at a time, so that the others cost nothing. */
  time(outcome: Promise<unknown>): Promise<unknown> {
    return this.#isTiming ? outcome : this.#time(outcome)
  }

  async #time(outcome: Promise<unknown>): Promise<unknown> {
    const since = performance.now()
    let hasFailed = true
    this.#isTiming = true
    try {
      const value = await outcome
      hasFailed = false
      return value
    } finally {
      this.#isTiming = false
      this.sample(since, hasFailed)
    }
  }

  /** Finds out whether it serves a function, ahead of a call that could not be sent a second time. */
  async check(functionId: string): Promise<void> {
    if (this.#functions?.has(functionId) === true) return
    this.#functions = new Set((await this.portal.describe()).map(({ id }) => id))
    if (!this.#functions.has(functionId)) this.refused(functionId)
  }

  update(record: ActorRecord): void {
    if (record === this.record) return
    this.record = record
    this.portal = this.#runtime.rpc.portal(targetOf(record))
  }

  /**
   * Registers this actor as a caller. Resolves after {@link REGISTER_MS} at the latest; the request then goes on.
   *
   * @throws if the member cannot be reached, or is stopping
   */
  register(): Promise<void> {
    // The request is shared, so it must not end with the scope of one call.
    this.#request ??= CancelScope.beside(this.#runtime.scope)
      .run(async () => await this.#register())
      .finally(() => {
        this.#request = undefined
      })
    this.#wait ??= waitAtMost(REGISTER_MS, this.#request).finally(() => {
      this.#wait = undefined
    })
    return this.#wait
  }

  async #register(): Promise<void> {
    if (!(await registerCaller(this.portal))) this.isDraining = true
    this.isRegistered = true
    this.avoidedUntil = 0
  }
}
