import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { jitter } from '../../async/backoff.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { punched } from '../connections/connection-kinds.ts'
import { firstToAnswer } from '../connections/dial-race.ts'
import type { Libp2pComponents } from '../connections/dialling.ts'
import { describeError } from '../../errors/errors.ts'
import { areaLog } from '../../actor/log.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { localInterfaces } from '../connections/local-interfaces.ts'
import { isOfThisMachine, relayIn } from '../connections/multiaddrs.ts'
import { MAX_SEEN_BYTES, readAddress, type ObservedPort, ObservedPorts } from './observed-ports.ts'

/** Exchanges two actors' observed addresses and starts their simultaneous dials. */
export const PUNCH_PROTOCOL = '/greenroom/punch/1'
/** Milliseconds for one attempt. @limit Protocol */
export const PUNCH_MS = 10_000
/** Milliseconds between two dials, with jitter. */
const PUNCH_PAUSE_MS = 200
/** Maximum concurrent attempts per actor. Connections to further peers stay relayed. @limit Protocol */
export const MAX_PUNCHING = 64

/**
 * TCP hole punching: both sides dial at once, each to the address at which the relay sees the other ("Peer-to-Peer
 * Communication Across Network Address Translators", Ford, Srisuresh and Kegel, 2005). The idea is that of libp2p's
 * DCUtR, but the messages are our own.
 *
 * Node cannot dial from a listening port. So each side connects to the relay from a fresh port, which Linux lets it
 * reuse to dial the peer. TCP's simultaneous open needs no listener.
 */
export class HolePunching {
  readonly #node: Libp2p
  readonly #parts: Libp2pComponents
  readonly #ports: ObservedPorts
  readonly #closing: AbortSignal
  readonly #peers = new Set<string>()

  constructor(node: Libp2p, parts: Libp2pComponents, closing: AbortSignal) {
    this.#node = node
    this.#parts = parts
    this.#ports = new ObservedPorts(parts, closing)
    this.#closing = closing
  }

  /** Starts accepting attempts from peers. */
  async answer(): Promise<void> {
    await this.#node.handle(
      PUNCH_PROTOCOL,
      (stream, connection) => void outsideScopes(async () => await this.#punch(stream, connection, 'follow')),
      { runOnLimitedConnection: true },
    )
  }

  /** Makes one attempt. The relayed connection stays open as a fallback. */
  async begin(connection: Connection): Promise<void> {
    const open = (signal: AbortSignal) => connection.newStream(PUNCH_PROTOCOL, { signal, runOnLimitedConnection: true })
    try {
      const stream = await withLoopTimeout(PUNCH_MS, open, { signal: this.#closing })
      await this.#punch(stream, connection, 'lead')
    } catch (error) {
      this.#logFailure(connection, error)
    }
  }

  async #punch(stream: Stream, connection: Connection, role: 'lead' | 'follow'): Promise<void> {
    const frames = lpStream(stream, { maxDataLength: MAX_SEEN_BYTES })
    const peer = connection.remotePeer.toString()
    const attempt = async (signal: AbortSignal): Promise<void> => {
      if (this.#peers.has(peer) || this.#peers.size >= MAX_PUNCHING)
        throw new Error('too many hole punching attempts are in progress')
      const relay = relayIn(connection.remoteAddr.toString())
      if (relay === undefined || isOfThisMachine(relay, localInterfaces()))
        throw new Error('hole punching needs a relay on another machine')
      this.#peers.add(peer)
      try {
        await this.#ports.use(relay, signal, async (port) => {
          await frames.write(Buffer.from(port.address), { signal })
          const theirs = readAddress((await frames.read({ signal })).subarray())
          if (theirs.startsWith('/ip6/') !== port.address.startsWith('/ip6/'))
            throw new Error('only one of the two peers reaches the relay by IPv6')
          await this.#dialUntilConnected(`${theirs}/p2p/${peer}`, port, role, signal)
        })
      } finally {
        this.#peers.delete(peer)
      }
      await stream.close({ signal })
    }
    try {
      await withLoopTimeout(PUNCH_MS, attempt, { signal: this.#closing })
    } catch (error) {
      stream.abort(error as Error)
      this.#logFailure(connection, error)
    }
  }

  /** Retries until connected. The peer's NAT may refuse dials until the peer has dialled out. */
  async #dialUntilConnected(
    address: string,
    port: ObservedPort,
    role: 'lead' | 'follow',
    signal: AbortSignal,
  ): Promise<void> {
    const { localAddress, localPort } = port
    // Both sides dial, but only one may initiate the handshake.
    const options = { localAddress, localPort, initiator: role === 'lead' }
    for (;;) {
      try {
        const connection = await firstToAnswer(
          [multiaddr(address)],
          async (target, own) => await this.#parts.transportManager.dial(target, { ...options, signal: own }),
          (late) => late.abort(new Error('the dial completed after its timeout')),
          signal,
        )
        punched.add(connection)
        return
      } catch (error) {
        if (signal.aborted) throw error
        await delay(jitter(PUNCH_PAUSE_MS), undefined, { signal })
      }
    }
  }

  #logFailure({ remotePeer }: Connection, error: unknown): void {
    if (this.#closing.aborted) return
    areaLog('node').info(`no direct connection to ${remotePeer.toString().slice(-8)}: ${describeError(error)}`)
  }
}
