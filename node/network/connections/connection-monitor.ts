import { once } from 'node:events'
import type { Socket } from 'node:net'
import type { Connection, Libp2pEvents, Startable, TypedEventTarget } from '@libp2p/interface'
import { areaLog } from '../../actor/log.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { ping, tcpSocketOf } from '../libp2p-internals/connection-fields.ts'
import { type Progress, progressOf, sampleQueues } from './progress.ts'
import { answers, isReplaced } from './unresponsive-connections.ts'

/** How often an actor checks for dead connections. @limit Internal */
// A connection that made no progress between two checks is pinged.
export const CONNECTION_CHECK_MS = 5_000
/** The kernel sends keep-alives on a connection that has been silent this long. @limit Internal */
// They go on while both event loops are blocked.
export const TCP_KEEPALIVE_MS = 20_000
/** Silent checks in a row after which the ping is overdue. */
const OVERDUE_CHECKS = 2
/**
 * Checks in a row that must find the kernel retransmitting without an acknowledgement. Shorter outages end no
 * connection.
 */
const UNACKNOWLEDGED_CHECKS = 4
/** An abort without a reason would capture a stack for each answered ping. */
const SILENCE_ENDED = new DOMException('the connection has answered or closed', 'AbortError')

/** Opens another direct connection to a connection's peer, within some milliseconds. */
type DialAgain = (connection: Connection, ms: number, signal: AbortSignal) => Promise<unknown>

export interface MonitorComponents {
  readonly events: TypedEventTarget<Libp2pEvents>
}

interface Watched {
  readonly connection: Connection
  readonly peer: string
  readonly socket: Socket
  readonly progress: Progress
  /** The time of its progress, and the bytes that it had written, at the last check. */
  progressAt: number
  written: number
  silence: Silence | undefined
}

/** What is known of a connection since its last progress. */
class Silence {
  checks = 0
  nextDialAt = OVERDUE_CHECKS
  unacknowledgedChecks = 0
  readonly comparedWith = new Set<Connection>()
  #hasEnded = false
  /** Made when it is needed, which it is not for an idle connection that answers its pings. */
  #ended: AbortController | undefined

  get signal(): AbortSignal {
    this.#ended ??= new AbortController()
    if (this.#hasEnded) this.#ended.abort(SILENCE_ENDED)
    return this.#ended.signal
  }

  end(): void {
    this.#hasEnded = true
    this.#ended?.abort(SILENCE_ENDED)
  }
}

/**
 * Keeps TCP connections alive through NATs and firewalls, and aborts dead ones. TCP itself would take 15 minutes.
 *
 * A busy peer is silent too, so silence only starts a search for proof. A connection is dead if its peer answers over
 * another one, which is dialled or relayed for that purpose. It is also dead if the other end's kernel stops acknowledging, which
 * only Linux reveals. A relayed connection ends with the connections that carry it.
 */
export class ConnectionMonitor implements Startable {
  /** Unset on a node that never dials. */
  dialAgain: DialAgain | undefined
  /** Resolves to whether a connection's peer answers through a relay. Unset on a node that never dials. */
  bypass: ((connection: Connection, unless?: Promise<unknown>) => Promise<boolean>) | undefined
  readonly #checkMs: number
  readonly #watched = new Map<Connection, Watched>()
  readonly #byPeer = new Map<string, Watched[]>()
  #timer: NodeJS.Timeout | undefined
  #isReadingTable = false

  constructor(events: TypedEventTarget<Libp2pEvents>, checkMs = CONNECTION_CHECK_MS) {
    this.#checkMs = checkMs
    events.addEventListener('connection:open', ({ detail }) => outsideScopes(() => this.#watch(detail)))
    events.addEventListener('connection:close', ({ detail }) => this.#forget(detail))
  }

  start(): void {}

  stop(): void {
    for (const connection of this.#watched.keys()) this.#forget(connection)
  }

  #watch(connection: Connection): void {
    const socket = tcpSocketOf(connection)
    if (socket === undefined || connection.status !== 'open') return
    socket.setKeepAlive(true, TCP_KEEPALIVE_MS)
    const watched = {
      connection,
      peer: connection.remotePeer.toString(),
      socket,
      progress: progressOf(connection),
      progressAt: -Infinity,
      written: 0,
      silence: undefined,
    }
    this.#watched.set(connection, watched)
    const others = this.#othersOfPeer(watched)
    this.#byPeer.set(watched.peer, [...others, watched])
    this.#timer ??= setInterval(() => void this.#checkAll(), this.#checkMs).unref()
    for (const older of others) void this.#compare(older, connection)
  }

  #forget(connection: Connection): void {
    const watched = this.#watched.get(connection)
    if (watched === undefined) return
    watched.silence?.end()
    this.#watched.delete(connection)
    const others = this.#othersOfPeer(watched)
    if (others.length === 0) this.#byPeer.delete(watched.peer)
    else this.#byPeer.set(watched.peer, others)
    if (this.#watched.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  async #checkAll(): Promise<void> {
    for (const watched of this.#watched.values()) this.#keepAlive(watched)
    // A large table can take longer to read than a check. Further reads would fill the process's thread pool.
    const overdue = [...this.#watched.values()].filter(isOverdue)
    if (this.#isReadingTable || overdue.length === 0) return
    this.#isReadingTable = true
    await sampleQueues(overdue.map(({ progress }) => progress))
    this.#isReadingTable = false
    for (const watched of overdue)
      if (isOverdue(watched) && this.#watched.has(watched.connection)) this.#examine(watched)
  }

  #keepAlive(watched: Watched): void {
    const { connection, socket, progress, progressAt, written } = watched
    watched.progressAt = progress.at
    watched.written = socket.bytesWritten
    if (progress.at === progressAt) {
      watched.silence ??= new Silence()
      watched.silence.checks += 1
      const { silence } = watched
      // A peer that was only busy needs no second connection.
      if (silence.checks === 1) void ping(connection).then(() => silence.end(), ignore)
      return
    }
    watched.silence?.end()
    watched.silence = undefined
    // On a slow link the peer's pings and answers are queued behind its data, so it must hear from us unasked.
    if (watched.written === written) void answers(connection, this.#checkMs)
  }

  #examine(watched: Watched): void {
    const { connection } = watched
    const silence = watched.silence!
    const { bytes, timesOut } = watched.progress.queue!
    silence.unacknowledgedChecks = timesOut ? silence.unacknowledgedChecks + 1 : 0
    if (silence.unacknowledgedChecks >= UNACKNOWLEDGED_CHECKS)
      return abort(connection, 'the other host has stopped acknowledging packets')
    // The ping may be queued behind data. Only a second sample shows whether that moves.
    if (silence.checks === OVERDUE_CHECKS && bytes > 0 && !timesOut) return
    const others = this.#othersOfPeer(watched)
    const working = others.filter((other) => !isOverdue(other))
    for (const other of working) void this.#compare(watched, other.connection)
    // A peer that is silent on several connections is probably busy, and would gain another with each silence.
    if (working.length > 0 || silence.checks < silence.nextDialAt * 4 ** others.length) return
    silence.nextDialAt = 2 * silence.checks
    const { signal } = silence
    if (this.dialAgain === undefined || signal.aborted) return
    const dial = Promise.race([
      once(signal, 'abort'),
      this.dialAgain(connection, silence.checks * this.#checkMs, signal),
    ])
    // A new connection is compared when it opens, and a failure alone proves nothing.
    dial.catch(ignore)
    void this.#bypass(watched, timesOut ? undefined : dial)
  }

  async #bypass(watched: Watched, unless: Promise<unknown> | undefined): Promise<void> {
    const { connection, silence } = watched
    const isRelayed = await this.bypass?.(connection, unless)
    if (isRelayed === true && watched.silence === silence && isOverdue(watched))
      abort(connection, 'its packets are lost, and the peer answers through a relay')
  }

  async #compare(watched: Watched, other: Connection): Promise<void> {
    const { connection, silence } = watched
    if (silence === undefined || !isOverdue(watched) || silence.comparedWith.has(other)) return
    silence.comparedWith.add(other)
    const replaced = await isReplaced(connection, other, this.#checkMs)
    silence.comparedWith.delete(other)
    if (replaced && watched.silence === silence && isOverdue(watched))
      abort(connection, 'the peer answers only over another connection, so a NAT or firewall may have dropped this one')
  }

  #othersOfPeer(watched: Watched): Watched[] {
    return this.#byPeer.get(watched.peer)?.filter((one) => one !== watched) ?? []
  }
}

function isOverdue({ silence, progress, progressAt }: Watched): boolean {
  return silence !== undefined && silence.checks >= OVERDUE_CHECKS && progress.at === progressAt
}

function abort(connection: Connection, why: string): void {
  areaLog('node').info(`the connection to ${connection.remoteAddr.toString()} is dead: ${why}`)
  connection.abort(new Error(why))
}

function ignore(): void {}
