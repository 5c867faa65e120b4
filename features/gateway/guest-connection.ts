import { randomBytes } from 'node:crypto'
import type { Connection, Stream } from '@libp2p/interface'
import { type Cancelled, LimitExceeded } from '../../node/errors/errors.ts'
import { BroadcastRelay } from '../../rpc/callee/broadcast-relay.ts'
import { Callee } from '../../rpc/callee/callee.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { FlowLink } from '../../rpc/flow/link.ts'
import type { WindowBudget } from '../../rpc/flow/window-budget.ts'
import { Stats } from '../../rpc/stats/stats.ts'
import { MAX_UNCLAIMED_STREAMS } from '../../rpc/streams/stream-arrivals.ts'
import { LANE_PROTOCOL } from '../../rpc/wire/protocol.ts'
import { TREE_KEY_BYTES, TreeAuth } from '../../rpc/wire/tree-auth.ts'
import { Violations } from '../../rpc/wire/violations.ts'
import { libp2pWire, type WireOwner } from '../../rpc/wire/wire.ts'
import type { ServedCaller } from '../../nursery/runtime/drain-participant.ts'
import { GuestFunctions } from './guest-functions.ts'
import type { GuestSession } from './plan-request.ts'

/**
 * Serves one admitted connection with a callee of its own. That callee has no functions, descendants or tree, so frames
 * other than calls reach nothing in the mesh.
 */
export class GuestConnection {
  readonly #session: GuestSession
  readonly #connection: Connection
  readonly #callee: Callee
  readonly #owner: WireOwner
  readonly #link: FlowLink

  constructor(session: GuestSession, connection: Connection, budget: WindowBudget) {
    const { runtime, gateway: self, guest, account } = session
    const stats = new Stats()
    const violations = new Violations((_peer, reason) => connection.abort(reason), stats)
    this.#session = session
    this.#connection = connection
    this.#link = new FlowLink(budget)
    this.#owner = {
      blame: (error) => violations.report(guest.id, error),
      stats,
      traffic: { calls: 0, bytesSent: 0, bytesReceived: 0 },
      // A stream that waits for the byte limit has not stalled.
      isPeerAlive: () => account.bytes.refilled !== undefined,
    }
    const functions = new GuestFunctions(session)
    this.#callee = new Callee({
      self,
      scope: runtime.scope,
      violations,
      stats,
      treeAuth: new TreeAuth(self.id, randomBytes(TREE_KEY_BYTES), 'none'),
      relays: new BroadcastRelay({ self, call: () => undefined, refused: () => {} }),
      builtins: functions,
      guests: { load: account, screen: (id) => functions.screen(id) },
      onCancelActor: () => {},
    })
    // When the root stops, the guest sees a lost gateway, and not a cancel of its own calls.
    const unlink = runtime.scope.onCancel((reason) => this.#callee.silence(reason))
    connection.addEventListener('close', unlink, { once: true })
  }

  /** Takes a lane or a call's stream. */
  accept(stream: Stream, protocol: string): void {
    const { account } = this.#session
    // The invitation stands for the peer, because limits per peer id mean nothing when anyone can make a new key.
    const { id, maxCalls } = account.invitation
    if (account.streams >= 2 * (maxCalls + account.connections.size) + MAX_UNCLAIMED_STREAMS)
      return stream.abort(new LimitExceeded('GUEST_CALLS', 'too many streams are open under this invitation'))
    if (stream.status !== 'open') return
    account.streams += 1
    stream.addEventListener(
      'close',
      () => {
        account.streams -= 1
      },
      { once: true },
    )
    // A lane is not paced, so that cancels stay quick. Its calls wait before they start.
    if (protocol === LANE_PROTOCOL)
      this.#callee.acceptLane(account.bytes.meter(libp2pWire(stream, this.#owner), false), id)
    else
      this.#callee.acceptStream(account.bytes.meter(libp2pWire(stream, { ...this.#owner, link: this.#link }), true), id)
  }

  /** The unanswered calls of exposed functions. */
  forwardedCalls(): Task[] {
    return [...this.#callee.userCalls()]
  }

  /** Undefined if the guest has called no exposed function. */
  get asCaller(): ServedCaller | undefined {
    const { guest, account } = this.#session
    if (!this.#callee.hasServed(account.invitation.id)) return undefined
    return { name: guest.name, connection: this.#connection, paced: account.bytes.refilled }
  }

  /** The calls that this cancel ends get no reply. The guest sees a lost connection, which it may retry. */
  silence(reason: Cancelled): void {
    this.#callee.silence(reason)
  }

  /** Waits for the cancelled calls to end. */
  async close(): Promise<void> {
    await this.#callee.close()
  }
}
