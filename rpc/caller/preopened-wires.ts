import type { CallingNetwork } from '../../node/network/network.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { LANE_PROTOCOL } from '../wire/protocol.ts'
import type { WireOwners } from '../wire/wire-owners.ts'
import { libp2pWire, type Wire } from '../wire/wire.ts'

/** Timeout for pre-opening a wire. */
const PREOPEN_TIMEOUT_MS = 5_000

/** Lane streams opened before the first call, to processes that are about to become actors. */
export class PreopenedWires {
  readonly #network: CallingNetwork
  readonly #owners: WireOwners
  /** Keyed by peer id. Resolves to `undefined` if opening fails. */
  readonly #wires = new Map<string, Promise<Wire | undefined>>()

  constructor(network: CallingNetwork, owners: WireOwners) {
    this.#network = network
    this.#owners = owners
  }

  /** Opens a wire to a connected peer, and keeps it until it is taken or closed. */
  open(id: string): void {
    if (this.#wires.has(id)) return
    const opening = this.#open(id)
    this.#wires.set(id, opening)
    const forget = (): void => {
      if (this.#wires.get(id) === opening) this.#wires.delete(id)
    }
    void opening.then((wire) => {
      if (wire === undefined) forget()
      else wire.onClose = forget
    })
  }

  /** Reopens the wire on the best current connection. */
  async move(id: string): Promise<void> {
    const before = this.take(id)
    if (before === undefined) return
    this.open(id)
    const wire = await before
    wire?.close()
  }

  /** Removes and returns the peer's wire, which may still be opening. */
  take(id: string): Promise<Wire | undefined> | undefined {
    const wire = this.#wires.get(id)
    this.#wires.delete(id)
    return wire
  }

  async #open(id: string): Promise<Wire | undefined> {
    const signal = LoopTimer.signal(PREOPEN_TIMEOUT_MS)
    try {
      const connection = await this.#network.reach(id, [], signal)
      return libp2pWire(await connection.newStream(LANE_PROTOCOL, { signal }), this.#owners.of(id))
    } catch {
      // The first call opens its own wire and reports any error.
      return undefined
    }
  }
}
