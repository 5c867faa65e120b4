import { GreenroomError, RemoteActorError } from '../../../node/errors/errors.ts'
import { shield } from '../../../node/scopes/timeouts.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { DEBUG_LEASE_MS, DEBUG_RENEW_MS } from '../limits.ts'
import { AGENT_NAMESPACE, type AgentService } from '../protocol.ts'

type Result<Name extends keyof AgentService> = Awaited<ReturnType<AgentService[Name]>>
type Item<Name extends keyof AgentService> = Result<Name> extends AsyncIterable<infer T> ? T : never

const LEAVE_MS = 1_000

/** Unwraps a remote error of greenroom's own, so that the user sees its code and message. */
export function unwrapped(error: unknown): unknown {
  return error instanceof RemoteActorError && error.cause instanceof GreenroomError ? error.cause : error
}

/** A viewer's session with one agent. It renews the lease until it is disposed. */
export class AgentClient implements AsyncDisposable {
  readonly #portal: Portal
  readonly #ended = new AbortController()
  readonly #renewal: NodeJS.Timeout
  #silence: LoopTimer | undefined
  #leaving: Promise<void> | undefined

  constructor(portal: Portal) {
    this.#portal = portal.with({ signal: this.#ended.signal })
    this.#renewal = setInterval(() => void this.#renew(), DEBUG_RENEW_MS)
  }

  /** Aborts when the session is over. */
  get signal(): AbortSignal {
    return this.#ended.signal
  }

  async call<Name extends keyof AgentService>(
    name: Name,
    ...args: Parameters<AgentService[Name]>
  ): Promise<Result<Name>> {
    try {
      return (await this.#portal.call(`${AGENT_NAMESPACE}#${name}`, ...args)) as Result<Name>
    } catch (error) {
      throw unwrapped(error)
    }
  }

  async *stream<Name extends keyof AgentService>(
    name: Name,
    ...args: Parameters<AgentService[Name]>
  ): AsyncGenerator<Item<Name>> {
    try {
      yield* this.#portal.stream(`${AGENT_NAMESPACE}#${name}`, ...args) as AsyncIterable<Item<Name>>
    } catch (error) {
      throw unwrapped(error)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#leaving ??= this.#leave()
    await this.#leaving
  }

  async #leave(): Promise<void> {
    // If this fails, the lease expires.
    await waitAtMost(
      LEAVE_MS,
      shield(LEAVE_MS, () => this.call('leave')).catch(() => {}),
    )
    this.#end('the session was closed')
  }

  async #renew(): Promise<void> {
    if (this.#silence !== undefined) return
    this.#silence = new LoopTimer(DEBUG_LEASE_MS, () => this.#end(`it has not answered for ${DEBUG_LEASE_MS} ms`))
    await this.call('renew').catch(() => this.#end('it has ended, or cannot be reached'))
    this.#silence.stop()
    this.#silence = undefined
  }

  #end(why: string): void {
    clearInterval(this.#renewal)
    this.#ended.abort(new GreenroomError('DEBUG_FAILED', `the debug session with ${this.#portal.name} is over: ${why}`))
  }
}
