/** Milliseconds for which a blocked event loop is named as the likely cause of a lost connection. */
const BLOCK_REMEMBERED_MS = 30_000

/** The cure for a root that was declared dead while it computed. */
export const ROOT_BLOCK_ADVICE = 'move long synchronous work into a child actor'

/** The view of the mesh that a process has. */
export interface LivenessView {
  isAlive(peer: string): boolean
  nameOf?(peer: string): string | undefined
  /** Why a peer was declared dead although it may only have been blocked; undefined for other peers. */
  explainLoss?(peer: string): string | undefined
}

/**
 * Tells timers whether a silent peer is alive.
 *
 * An actor that computes answers nothing, so silence proves nothing. Its parent sees its exit and tells the mesh.
 */
export class Liveness {
  readonly #watched = new Set<string>()
  #view: LivenessView | undefined
  #block: { readonly text: string; readonly until: number } | undefined

  follow(view: LivenessView): void {
    this.#view = view
  }

  /** Counts a parent or child as alive, whatever the mesh says, until the returned function is called. */
  assumeAlive(peer: string): () => void {
    this.#watched.add(peer)
    return () => void this.#watched.delete(peer)
  }

  /** Whether a peer is this actor's parent or child. */
  isWatched(peer: string): boolean {
    return this.#watched.has(peer)
  }

  isAlive(peer: string): boolean {
    return this.#watched.has(peer) || this.#view?.isAlive(peer) === true
  }

  nameOf(peer: string): string | undefined {
    return this.#view?.nameOf?.(peer)
  }

  /** Records that this root was blocked for about as long as other roots wait, or longer. */
  noteBlocked(ms: number, limitMs: number): void {
    this.#block = {
      text: `the event loop of this root was blocked for ${Math.round(ms)} ms, and other roots may declare it dead after ${limitMs} ms: ${ROOT_BLOCK_ADVICE}`,
      until: performance.now() + BLOCK_REMEMBERED_MS,
    }
  }

  /** A suffix for the message of a lost call when a blocked root is the likely cause, otherwise empty. */
  explainLoss(peer: string): string {
    // The view goes first, because it may note a block.
    const ofPeer = this.#view?.explainLoss?.(peer)
    const block = this.#block
    const why = block !== undefined && performance.now() < block.until ? block.text : ofPeer
    return why === undefined ? '' : ` (${why})`
  }
}
