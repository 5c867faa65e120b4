import { setNewest } from '../../async/bounded.ts'

/** Maximum temporarily blocked peers. Beyond it, the oldest block is lifted. */
export const MAX_BLOCKED_PEERS = 1_024

/** Peers whose connections are refused, either temporarily or by a ban. */
export class BlockedPeers {
  /** Expiry times by `performance.now()`, oldest block first. */
  readonly #until = new Map<string, number>()
  #banned: ReadonlySet<string> = new Set()
  #isRefused: ((peer: string) => boolean) | undefined

  /** @param ms milliseconds from now */
  block(peer: string, ms: number): void {
    setNewest(this.#until, peer, performance.now() + ms, MAX_BLOCKED_PEERS)
  }

  /** Replaces the set of banned peers. */
  ban(peers: ReadonlySet<string>): void {
    this.#banned = peers
  }

  /** Blocks the peers that pass a test, in place of an earlier test, until the returned function is called. */
  refuse(isRefused: (peer: string) => boolean): () => void {
    this.#isRefused = isRefused
    return () => {
      this.#isRefused = undefined
    }
  }

  has(peer: string): boolean {
    if (this.#banned.has(peer) || this.#isRefused?.(peer) === true) return true
    const until = this.#until.get(peer)
    if (until === undefined) return false
    if (performance.now() < until) return true
    this.#until.delete(peer)
    return false
  }
}
