import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Cancelled, GreenroomError, LimitExceeded } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { Task } from '../../../rpc/callee/task.ts'
import { DEBUG_GRANT_CHECK_MS, DEBUG_LEASE_MS, MAX_VIEWERS } from '../limits.ts'
import type { ViewerGrants } from '../protocol.ts'

interface Viewer {
  /** The peer that the actor admitted. */
  readonly admitted: string
  /** Cancelled when the viewer is gone. */
  readonly scope: CancelScope
  lease?: LoopTimer
}

/** The peers that may call an agent. Each has a lease, which its calls renew. */
export class Viewers {
  readonly #viewers = new Map<string, Viewer>()
  /** By admitted peer, so that they also cover the nodes which that peer brings in. */
  readonly #grants = new Map<string, ViewerGrants | undefined>()
  readonly #onEmpty: () => void

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
    setInterval(() => this.#checkGrants(), DEBUG_GRANT_CHECK_MS).unref()
  }

  admit(peer: string, admitted = peer): void {
    const viewer: Viewer = this.#viewers.get(peer) ?? { admitted, scope: new CancelScope() }
    if (viewer.lease === undefined && this.#viewers.size >= MAX_VIEWERS)
      throw new LimitExceeded('MAX_VIEWERS', `${MAX_VIEWERS} viewers are attached: close one first`)
    this.#viewers.set(peer, viewer)
    viewer.lease?.stop()
    viewer.lease = new LoopTimer(DEBUG_LEASE_MS, () => this.remove(peer))
  }

  setGrants(admitted: string, grants: ViewerGrants | undefined): void {
    this.#grants.set(admitted, grants)
    this.#checkGrants()
  }

  remove(peer: string, why = 'the viewer is gone'): void {
    const viewer = this.#viewers.get(peer)
    if (viewer === undefined) return
    this.#viewers.delete(peer)
    viewer.lease?.stop()
    viewer.scope.cancel(new Cancelled('the debugger', why))
    if (this.#viewers.size === 0) this.#onEmpty()
  }

  /** The viewer that made the current call. @throws GreenroomError `DEBUG_REFUSED` for any other caller */
  caller(): Viewer & { readonly peer: string } {
    const peer =
      currentScope()
        .lineage()
        .find((scope) => scope instanceof Task)?.peer ?? ''
    const viewer = this.#viewers.get(peer)
    if (viewer === undefined) throw new GreenroomError('DEBUG_REFUSED', 'this peer has no debug session: attach again')
    this.admit(peer)
    return { ...viewer, peer }
  }

  /** Serves a stream for as long as its caller is a viewer. */
  async *stream<T>(open: () => AsyncIterable<T>): AsyncGenerator<T> {
    const task = currentScope()
    const unlink = this.caller().scope.onCancel((reason) => task.cancel(reason))
    try {
      yield* open()
    } finally {
      unlink()
    }
  }

  #checkGrants(): void {
    for (const [peer, { admitted }] of this.#viewers) {
      const grants = this.#grants.get(admitted)
      if (grants !== undefined && !hasLiveGrant(grants))
        this.remove(peer, "the grant of the right 'debug' has expired or was revoked: ask for a new one")
    }
  }
}

/** Whether a viewer still has a grant. It reads the machine's revocations, because a paused actor hears of none. */
function hasLiveGrant({ chains, folders }: ViewerGrants): boolean {
  const isRevoked = (id: string): boolean => folders.some((folder) => existsSync(join(folder, `${id}.revoked`)))
  return chains.some(({ ids, expires }) => Date.now() < expires && !ids.some(isRevoked))
}
