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
    this.#until.delete(peer)
    this.#until.set(peer, performance.now() + ms)
    const [first] = this.#until.keys()
    if (this.#until.size > MAX_BLOCKED_PEERS) this.#until.delete(first!)
  }

  /** Replaces the set of banned peers. */
  ban(peers: ReadonlySet<string>): void {
    this.#banned = peers
  }

  /** Blocks the peers that pass a test, in place of an earlier test, until the returned function is called. */
  refuse(isRefused: (peer: string) => boolean): () => void {
    this.#isRefused = isRefused
    return () => (this.#isRefused = undefined)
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
