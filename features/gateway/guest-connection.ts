import { randomBytes } from 'node:crypto'
import type { Connection, Stream } from '@libp2p/interface'
import { type Cancelled, ProtocolError } from '../../node/errors/errors.ts'
import { BroadcastRelay } from '../../rpc/callee/broadcast-relay.ts'
import { Callee } from '../../rpc/callee/callee.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { FlowLink } from '../../rpc/flow/link.ts'
import type { WindowBudget } from '../../rpc/flow/window-budget.ts'
import { WATCHES_PROTOCOL } from '../../rpc/guest/guest-protocol.ts'
import type { Stats } from '../../rpc/stats/stats.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from '../../rpc/wire/protocol.ts'
import { TREE_KEY_BYTES, TreeAuth } from '../../rpc/wire/tree-auth.ts'
import { Violations } from '../../rpc/wire/violations.ts'
import { libp2pWire, type WireOwner } from '../../rpc/wire/wire.ts'
import type { ServedCaller } from '../../nursery/runtime/drain-participant.ts'
import { GuestFunctions } from './guest-functions.ts'
import { GuestWatches } from './guest-watches.ts'
import type { GuestSession } from './plan-request.ts'

/** The protocols of an admitted connection. */
export const GUEST_STREAMS: string[] = [LANE_PROTOCOL, STREAM_PROTOCOL, WATCHES_PROTOCOL]

/** What all connections of a gateway share. */
export interface SharedByGuests {
  readonly budget: WindowBudget
  readonly stats: Stats
}

interface Transport {
  abort(reason: Error): void
  addEventListener(type: 'close', listener: () => void): void
}

/**
 * Serves one admitted connection with a callee of its own. That callee has no functions, descendants or tree, so frames
 * other than calls reach nothing in the mesh.
 */
export class GuestConnection {
  readonly #session: GuestSession
  readonly #stats: Stats
  readonly #violations: Violations
  readonly #owner: WireOwner
  readonly #link: FlowLink
  /** A page that only watches needs none. */
  #callee: Callee | undefined
  #silenced: Cancelled | undefined
  #watches: GuestWatches | undefined

  constructor(session: GuestSession, connection: Transport, { budget, stats }: SharedByGuests) {
    const { scope, guest, account } = session
    const violations = new Violations((_peer, reason) => connection.abort(reason), stats)
    this.#session = session
    this.#stats = stats
    this.#violations = violations
    this.#link = new FlowLink(budget)
    this.#owner = {
      blame: (error) => violations.report(guest.id, error),
      stats,
      traffic: { calls: 0, bytesSent: 0, bytesReceived: 0 },
      // A stream that waits for the byte limit has not stalled.
      isPeerAlive: () => account.quota.bytes.refilled !== undefined,
    }
    // When the root stops, the guest sees a lost gateway, and not a cancel of its own calls.
    const unlink = scope.onCancel((reason) => this.silence(reason))
    connection.addEventListener('close', unlink)
  }

  /** Takes a stream of one of {@link GUEST_STREAMS}. */
  accept(stream: Stream, protocol: string): void {
    const { quota } = this.#session.account
    if (stream.status !== 'open') return
    try {
      stream.addEventListener('close', quota.beginStream(false), { once: true })
    } catch (error) {
      return stream.abort(error as Error)
    }
    const owner = protocol === WATCHES_PROTOCOL ? this.#owner : { ...this.#owner, link: this.#link }
    // A lane is not paced, so that cancels stay quick. Its calls wait before they start, and its channels before they send.
    const wire = quota.bytes.meter(libp2pWire(stream, owner), protocol !== LANE_PROTOCOL)
    if (protocol === LANE_PROTOCOL) this.#ensureCallee().acceptLane(wire, quota.id)
    else if (protocol === STREAM_PROTOCOL) this.#ensureCallee().acceptStream(wire, quota.id)
    else if (this.#watches === undefined) this.#watches = new GuestWatches(this.#session, stream, wire)
    else wire.abort(new ProtocolError('a connection has one stream of watches'))
  }

  /** The unanswered calls of exposed functions. */
  forwardedCalls(): Task[] {
    return [...(this.#callee?.userCalls() ?? [])]
  }

  /** Undefined if the guest has called no exposed function. */
  asCaller(connection: Connection): ServedCaller | undefined {
    const { guest, account } = this.#session
    if (this.#callee?.hasServed(account.quota.id) !== true) return undefined
    return { name: guest.name, connection, paced: account.quota.bytes.refilled }
  }

  /** The calls that this cancel ends get no reply. The guest sees a lost connection, which it may retry. */
  silence(reason: Cancelled): void {
    this.#silenced = reason
    this.#callee?.silence(reason)
  }

  /** Waits for the cancelled calls to end. */
  async close(): Promise<void> {
    await this.#callee?.close()
  }

  #ensureCallee(): Callee {
    if (this.#callee !== undefined) return this.#callee
    const { scope, gateway: self, account } = this.#session
    const functions = new GuestFunctions(this.#session)
    this.#callee = new Callee({
      self,
      scope,
      violations: this.#violations,
      stats: this.#stats,
      treeAuth: new TreeAuth(self.id, randomBytes(TREE_KEY_BYTES), 'none'),
      relays: new BroadcastRelay({ self, call: () => undefined, refused: () => {} }),
      builtins: functions,
      guests: { load: account.quota, screen: (id) => functions.screen(id) },
      // On a slow link, a call's stream waits behind other transfers. The connection's pings detect a dead guest.
      isAlive: () => true,
      onCancelActor: () => {},
    })
    if (this.#silenced !== undefined) this.#callee.silence(this.#silenced)
    return this.#callee
  }
}
