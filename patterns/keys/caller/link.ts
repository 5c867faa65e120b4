import { targetOf } from '../../../discovery/records/actor-info.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import { pause, waitAtMost } from '../../../node/async/wait-at-most.ts'
import { ActorDied } from '../../../node/errors/errors.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { PING } from '../../../rpc/builtins.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'

/**
 * An owner, as a caller sees it.
 *
 * A frozen root is declared dead, which ends the calls to it. A frozen child stays in the mesh although its keys have moved,
 * so the link ends its calls once it has been silent for a lease.
 */
export class Link {
  readonly record: ActorRecord
  portal: Portal
  /** Set from then until it answers again. */
  isSilent = false
  readonly #runtime: ActorRuntime
  #running = 0
  #isWatched = false

  constructor(runtime: ActorRuntime, record: ActorRecord) {
    this.#runtime = runtime
    this.record = record
    this.portal = runtime.rpc.portal(targetOf(record))
  }

  /** Counts a call or a stream, and returns its portal. {@link end} must follow. */
  begin(): Portal {
    this.#running += 1
    // The watch ends with an error only when this actor does.
    if (this.record.parent !== undefined && !this.#isWatched)
      this.#runtime.discovery.life.runInStartContext(async () => await this.#watch()).catch(() => {})
    return this.portal
  }

  end(): void {
    this.#running -= 1
  }

  /** The error of a call through a portal that was given up for the owner's silence. */
  lossOf(portal: Portal): ActorDied | undefined {
    if (portal === this.portal) return undefined
    return new ActorDied(portal, 'it has been silent for longer than the lease of its keys; the call may have run', {
      lost: true,
    })
  }

  async #watch(): Promise<void> {
    const { discovery } = this.#runtime
    const { lease, claimLease } = profiles[discovery.directory.get(this.record.root)?.profile ?? 'wan']
    const scopes = [discovery.life]
    this.#isWatched = true
    for (await pause(lease, { scopes }); this.#running > 0; await pause(lease, { scopes })) {
      // The calls themselves report a lost connection.
      const answered = Promise.allSettled([ask(this.#newPortal(), PING)])
      if ((await waitAtMost(claimLease, answered, { scopes })) !== undefined) continue
      this.#giveUp()
      await answered
      this.isSilent = false
    }
    this.#isWatched = false
  }

  #giveUp(): void {
    const { portal } = this
    this.isSilent = true
    this.portal = this.#newPortal()
    void portal[Symbol.asyncDispose]()
  }

  #newPortal(): Portal {
    return this.#runtime.rpc.portal(targetOf(this.record))
  }
}
