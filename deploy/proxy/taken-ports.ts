import { takenPort, whyNoConnection } from './caddy-admin.ts'

/** A configuration whose port is still in use is offered again after this time, as Caddy may now be its user. @limit Internal */
const TAKEN_PORT_MS = 600_000

/**
 * The configurations that Caddy has refused because a port is taken. Each such load can leave Caddy with a stale
 * listener on another port, so they are not offered again while the port is in use.
 */
export class TakenPorts {
  /** By the configuration. */
  readonly #refusals = new Map<string, string>()
  #expiresAt = 0

  add(config: string, refusal: string): void {
    if (takenPort(refusal) === undefined) return
    if (this.#refusals.size === 0) this.#expiresAt = performance.now() + TAKEN_PORT_MS
    this.#refusals.set(config, refusal)
  }

  /** The earlier refusal, if its cause lasts. */
  async refusalOf(config: string): Promise<string | undefined> {
    if (performance.now() > this.#expiresAt) this.clear()
    const refusal = this.#refusals.get(config)
    if (refusal === undefined) return undefined
    if ((await whyNoConnection({ host: '127.0.0.1', port: takenPort(refusal)! })) === undefined) return refusal
    this.clear()
    return undefined
  }

  clear(): void {
    this.#refusals.clear()
  }
}
