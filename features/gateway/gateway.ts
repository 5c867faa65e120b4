import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { areaLog } from '../../node/actor/log.ts'
import { describeError, GreenroomError, ProtocolError } from '../../node/errors/errors.ts'
import { HANDSHAKE_TIMEOUT_MS } from '../../node/network/libp2p-internals/inbound-handshakes.ts'
import { MAX_STREAMS_PER_PEER, OTHER_STREAMS } from '../../node/network/libp2p-node.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { CANCEL_ACK_MS } from '../../rpc/caller/pending-call.ts'
import { WindowBudget } from '../../rpc/flow/window-budget.ts'
import { GATEWAY_ABILITIES, GUEST_PROTOCOL, isRefusal, type Welcome } from '../../rpc/guest/guest-protocol.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { FrameStream } from '../../rpc/wire/frame-stream.ts'
import { Stats } from '../../rpc/stats/stats.ts'
import { libp2pWire } from '../../rpc/wire/wire.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { GuestAccounts } from './guest-accounts.ts'
import { GUEST_STREAMS, GuestConnection, type SharedByGuests } from './guest-connection.ts'
import { GuestView } from './guest-view.ts'
import { MAX_GATEWAY_CONNECTIONS, MAX_UNADMITTED_GUESTS } from './limits.ts'
import { Upstreams } from './upstream.ts'

const MAX_GUEST_NAME = 64
/** Heap bytes of the frame that shows an invitation. Anyone can send one. */
const MAX_GREETING_BYTES = 8 * 1024

/** Admits the connections of the gateway's libp2p node. A connection can do nothing until it has shown an invitation. */
export class Gateway {
  readonly #runtime: ActorRuntime
  readonly #node: Libp2p
  readonly #accounts: GuestAccounts
  readonly #upstreams: Upstreams
  readonly #shared: SharedByGuests = { budget: new WindowBudget(), stats: new Stats() }
  readonly #unadmitted = new Map<Connection, LoopTimer>()
  readonly #greeted = new WeakSet<Connection>()
  readonly #admitted = new Map<Connection, GuestConnection>()

  constructor(runtime: ActorRuntime, node: Libp2p, accounts: GuestAccounts) {
    this.#runtime = runtime
    this.#node = node
    this.#accounts = accounts
    this.#upstreams = new Upstreams(runtime)
    runtime.drain.participants.add({
      calls: {
        label: 'calls of guests',
        running: () => [...this.#admitted.values()].flatMap((guest) => guest.forwardedCalls()),
        callers: () => [...this.#admitted].flatMap(([connection, guest]) => guest.asCaller(connection) ?? []),
        refuse: () => this.#upstreams.refuseCalls(),
      },
    })
    runtime.scope.onCancel((reason) => {
      for (const guest of this.#admitted.values()) guest.silence(reason)
    })
  }

  async serve(): Promise<void> {
    const node = this.#node
    node.addEventListener('connection:open', ({ detail }) => this.#onOpen(detail))
    node.addEventListener('connection:close', ({ detail }) => this.#forget(detail))
    for (const connection of node.getConnections()) this.#onOpen(connection)
    for (const protocol of GUEST_STREAMS) {
      const accept = (stream: Stream, connection: Connection): void => {
        const guest = this.#admitted.get(connection)
        if (guest === undefined) connection.abort(new ProtocolError('a guest called before it was admitted'))
        else guest.accept(stream, protocol)
      }
      await node.handle(protocol, accept, { maxInboundStreams: MAX_STREAMS_PER_PEER + OTHER_STREAMS })
    }
    await node.handle(GUEST_PROTOCOL, (stream, connection) => this.#onGreeting(stream, connection), {
      maxInboundStreams: 1,
    })
  }

  /** Lets the last replies leave. A guest that does not read cannot delay this for long. */
  async close(): Promise<void> {
    await waitAtMost(CANCEL_ACK_MS, Promise.all(this.#admitted.values().map(async (guest) => await guest.close())))
    for (const timer of this.#unadmitted.values()) timer.stop()
  }

  #onOpen(connection: Connection): void {
    this.#unadmitted.set(connection, new LoopTimer(HANDSHAKE_TIMEOUT_MS, () => this.#dismiss(connection)).unref())
    if (this.#unadmitted.size > MAX_UNADMITTED_GUESTS) this.#dismiss(this.#unadmitted.keys().next().value!)
  }

  #dismiss(connection: Connection): void {
    this.#forget(connection)
    connection.abort(new Error('no valid invitation was shown in time'))
  }

  #forget(connection: Connection): void {
    this.#unadmitted.get(connection)?.stop()
    this.#unadmitted.delete(connection)
    this.#admitted.delete(connection)
  }

  #onGreeting(stream: Stream, connection: Connection): void {
    const reply = (frame: readonly unknown[]): void => {
      frames.send(frame)
      frames.close()
    }
    const frames: FrameStream = new FrameStream(libp2pWire(stream), {
      maxHeapBytes: MAX_GREETING_BYTES,
      onFrame: (frame) => {
        if (this.#greeted.has(connection) || !Array.isArray(frame)) return this.#dismiss(connection)
        this.#greeted.add(connection)
        this.#admit(connection, frame).then(
          (welcome) => reply(['welcome', welcome]),
          (error: unknown) => reply(['refused', ...refusalOf(error)]),
        )
      },
      onClose: () => {},
    })
  }

  async #admit(connection: Connection, [id, token, given]: readonly unknown[]): Promise<Welcome> {
    const runtime = this.#runtime
    const account = await this.#accounts.admit(connection, id, token)
    // Checked after the wait, because many guests may arrive at once.
    if (this.#admitted.size >= MAX_GATEWAY_CONNECTIONS)
      throw new GreenroomError('GATEWAY_BUSY', `it has ${MAX_GATEWAY_CONNECTIONS} connections: try later`)
    if (runtime.scope.cancelled) throw new GreenroomError('GATEWAY_BUSY', 'it is stopping: try later')
    // A guest chooses its name, and must not pass for a member.
    const name = typeof given === 'string' ? `guest ${given.slice(0, MAX_GUEST_NAME).toWellFormed()}` : 'guest'
    const guest = { name, id: connection.remotePeer.toString() }
    const gateway = { name: 'gateway', id: this.#node.peerId.toString() }
    const view = new GuestView(runtime.discovery, account)
    const session = {
      runtime,
      scope: runtime.scope,
      gateway,
      guest,
      account,
      view,
      upstreams: this.#upstreams,
      services: new WeakSet(),
      commits: { count: 0 },
    }
    this.#forget(connection)
    if (connection.status === 'open')
      this.#admitted.set(connection, new GuestConnection(session, connection, this.#shared))
    account.record(guest, 'connected')
    return { can: account.can, expires: account.expires, ...GATEWAY_ABILITIES }
  }
}

/** Other errors name files, and are for the operator. */
function refusalOf(error: unknown): [code: string, why: string] {
  if (isRefusal(error)) return [error.code, error.message]
  areaLog('nursery').warn(`the gateway could not check an invitation: ${describeError(error)}`)
  return ['GATEWAY_BUSY', 'it could not check the invitation: try later, or ask its operator to read its log']
}
