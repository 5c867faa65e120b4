import type { Host } from '../../node/network/host.ts'
import type { Registry } from '../core/registry/registry.ts'

/** Makes the neighbours of a root known to gossip, which roots alone speak. */
export class Introductions {
  readonly #host: Host
  readonly #registry: Registry
  /** Their records, which say whether they are roots, may not be here yet. */
  readonly #waiting = new Set<string>()

  constructor(host: Host, registry: Registry) {
    this.#host = host
    this.#registry = registry
  }

  /** There is a new connection, or a new stream, to that neighbour. */
  expect(peerId: string): void {
    this.#waiting.add(peerId)
    this.look(peerId)
  }

  /** Its record may have come. */
  look(peerId: string): void {
    if (!this.#waiting.has(peerId)) return
    const known = this.#registry.kept(peerId)
    if (known === undefined) return
    this.#waiting.delete(peerId)
    if (known.record.parent === undefined) this.#host.introduce(peerId)
  }

  forget(peerId: string): void {
    this.#waiting.delete(peerId)
  }
}
