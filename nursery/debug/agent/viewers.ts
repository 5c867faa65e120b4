import { GreenroomError, LimitExceeded } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { Task } from '../../../rpc/callee/task.ts'
import { DEBUG_LEASE_MS, MAX_VIEWERS } from '../limits.ts'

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
  readonly #onEmpty: () => void

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  admit(peer: string, admitted = peer): void {
    const viewer: Viewer = this.#viewers.get(peer) ?? { admitted, scope: new CancelScope() }
    if (viewer.lease === undefined && this.#viewers.size >= MAX_VIEWERS)
      throw new LimitExceeded('MAX_VIEWERS', `${MAX_VIEWERS} viewers are attached: close one first`)
    this.#viewers.set(peer, viewer)
    viewer.lease?.stop()
    viewer.lease = new LoopTimer(DEBUG_LEASE_MS, () => this.remove(peer))
  }

  remove(peer: string): void {
    const viewer = this.#viewers.get(peer)
    if (viewer === undefined) return
    this.#viewers.delete(peer)
    viewer.lease?.stop()
    viewer.scope.cancel('the viewer is gone')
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
}
