import { setNewest } from '../../node/async/bounded.ts'
import { describeError, ProtocolError } from '../../node/errors/errors.ts'
import type { CallingNetwork } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { Stats } from '../stats/stats.ts'

/** Protocol violations tolerated per peer. @limit Internal */
export const MAX_STRIKES = 8
/** How long a protocol violation counts against its peer. @limit Internal */
export const STRIKES_WINDOW_MS = 10_000
/** How long a peer is blocked after more than `MAX_STRIKES` violations. @limit Internal */
export const BAN_MS = 10_000
/** Refused streams that add up to one strike. An honest but busy peer can hit a limit too. @limit Protocol */
export const REFUSED_STREAMS_PER_STRIKE = 128
/** Peers tracked at a time. The least recent offender is evicted first. */
export const MAX_WATCHED_PEERS = 1_024

interface PeerStrikes {
  /** Time of each strike, from `performance.now()`. */
  strikes: number[]
  refusedStreams: number
}

/**
 * Counts protocol violations and drops repeat offenders.
 *
 * A violation is input that no peer of this version sends: malformed bytes, or a frame out of sequence. Late frames,
 * broken streams, lost connections and delays do not count, because honest peers cause them too.
 */
export class Violations {
  onViolation: ((peer: string, error: ProtocolError) => void) | undefined
  readonly #drop: CallingNetwork['drop']
  readonly #stats: Stats
  readonly #peers = new Map<string, PeerStrikes>()
  readonly #log = areaLog('rpc')

  constructor(drop: CallingNetwork['drop'], stats: Stats) {
    this.#drop = drop
    this.#stats = stats
  }

  report(peer: string, error: ProtocolError): void {
    this.#stats.protocolErrors += 1
    this.#log.debug(`${peer.slice(-8)} broke the protocol: ${describeError(error)}`)
    this.onViolation?.(peer, error)
    this.#strike(peer, this.#historyOf(peer), error)
  }

  /** Drops a peer immediately because it opened too many streams at once. */
  flood(peer: string): void {
    this.#stats.protocolErrors += 1
    const error = new ProtocolError('the peer opened too many streams at once')
    this.onViolation?.(peer, error)
    this.#ban(peer, error)
  }

  /** Records a stream that was refused because the peer is at its limit. */
  streamRefused(peer: string): void {
    this.#stats.streamsRefused += 1
    const history = this.#historyOf(peer)
    history.refusedStreams += 1
    if (history.refusedStreams % REFUSED_STREAMS_PER_STRIKE !== 0) return
    this.#strike(peer, history, new ProtocolError(`${history.refusedStreams} streams were opened above the limits`))
  }

  #strike(peer: string, history: PeerStrikes, error: ProtocolError): void {
    const now = performance.now()
    history.strikes = history.strikes.filter((at) => now - at < STRIKES_WINDOW_MS)
    history.strikes.push(now)
    if (history.strikes.length > MAX_STRIKES) this.#ban(peer, error)
  }

  #ban(peer: string, error: ProtocolError): void {
    this.#peers.delete(peer)
    this.#stats.peersDropped += 1
    this.#log.warn(
      `${peer.slice(-8)} is banned for ${BAN_MS} ms after protocol violations; the last was ${describeError(error)}`,
    )
    this.#drop(peer, error, BAN_MS)
  }

  #historyOf(peer: string): PeerStrikes {
    const history = this.#peers.get(peer) ?? { strikes: [], refusedStreams: 0 }
    setNewest(this.#peers, peer, history, MAX_WATCHED_PEERS)
    return history
  }
}
