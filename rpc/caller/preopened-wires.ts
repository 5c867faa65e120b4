import type { CallingHost } from '../../node/network/host.ts'
import { loopTimeout } from '../../node/scopes/loop-timer.ts'
import { LANE_PROTOCOL } from '../wire/protocol.ts'
import type { WireOwners } from '../wire/wire-owners.ts'
import { libp2pWire, type Wire } from '../wire/wire.ts'

/** Milliseconds within which a lane is opened ahead, or not at all. */
const AHEAD_MS = 5_000

/** The wires of lanes that are opened before there is a call: to processes that are about to be actors. */
export class WiresAhead {
  readonly #host: CallingHost
  readonly #owners: WireOwners
  /** By peer id; nothing comes of one that cannot be opened. */
  readonly #wires = new Map<string, Promise<Wire | undefined>>()

  constructor(host: CallingHost, owners: WireOwners) {
    this.#host = host
    this.#owners = owners
  }

  /** Opens one to a peer that is connected, which waits until it is taken or its peer ends it. */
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

  /** Opens it anew, over the connection that is now the best one to a peer. */
  async move(id: string): Promise<void> {
    const before = this.take(id)
    if (before === undefined) return
    this.open(id)
    const wire = await before
    wire?.close()
  }

  /** The one to a peer, if it was opened or is being opened. */
  take(id: string): Promise<Wire | undefined> | undefined {
    const wire = this.#wires.get(id)
    this.#wires.delete(id)
    return wire
  }

  async #open(id: string): Promise<Wire | undefined> {
    const signal = loopTimeout(AHEAD_MS)
    try {
      const connection = await this.#host.reach(id, [], signal)
      return libp2pWire(await connection.newStream(LANE_PROTOCOL, { signal }), this.#owners.of(id))
    } catch {
      // the first call opens one itself, or tells why it cannot
      return undefined
    }
  }
}
