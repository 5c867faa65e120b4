import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { describeError } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import type { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import type { Ledger, LedgerPeer } from './ledger.ts'
import {
  encodeSummary,
  type LedgerUpdate,
  type LedgerSummary,
  packUpdate,
  readResponse,
  readSummary,
  summaryOf,
  unpackUpdate,
} from './ledger-messages.ts'
import { compareRotations, FutureRotation, type Rotation } from './rotation.ts'

const LEDGER_PROTOCOL = '/greenroom/ledger/1'
/** Maximum size of one message. @limit Protocol */
const MAX_LEDGER_BYTES: number = 1024 * 1024
/** Milliseconds for one exchange of ledgers. @limit Protocol */
const EXCHANGE_TIMEOUT_MS = 5_000
/** Maximum concurrent inbound exchanges. @limit Protocol */
const MAX_EXCHANGES = 64

type Frames = ReturnType<typeof lpStream>

/** Receives the results of ledger exchanges. */
export interface LedgerListener {
  /** Must merge the peer's update before it returns. */
  onNews(news: LedgerUpdate, from: LedgerPeer): void
  /** The peer has a newer secret but did not send it. */
  onWithheld(rotation: NonNullable<LedgerSummary['rotation']>, from: LedgerPeer): void
}

/** Syncs ledgers between roots. Each side receives the entries that it lacks and is allowed to know. */
export class LedgerExchange {
  readonly #network: Network
  readonly #ledger: Ledger
  readonly #secrets: MeshSecrets
  readonly #listener: LedgerListener
  readonly #closing = new AbortController()
  #answering = 0
  #warnedOfClock = false

  constructor(network: Network, ledger: Ledger, secrets: MeshSecrets, listener: LedgerListener) {
    this.#network = network
    this.#ledger = ledger
    this.#secrets = secrets
    this.#listener = listener
  }

  async listen(): Promise<void> {
    await this.#network.handle(LEDGER_PROTOCOL, (stream, peer) => {
      if (this.#answering >= MAX_EXCHANGES || this.#closing.signal.aborted) {
        stream.abort(new Error(`${MAX_EXCHANGES} ledger exchanges are already in progress`))
        return
      }
      this.#answering++
      void this.#answer(stream, peer).finally(() => this.#answering--)
    })
  }

  /** Syncs with a connected root. Returns what that root had before, or undefined if the sync failed. Never rejects. */
  async compareWith(peer: string): Promise<LedgerSummary | undefined> {
    if (!this.#network.isConnected(peer)) return undefined
    const exchange = async (signal: AbortSignal): Promise<LedgerSummary> => {
      const connection = await this.#network.connect(peer, [], signal)
      const stream = await connection.newStream(LEDGER_PROTOCOL, { signal })
      return await this.#withFrames(stream, peer, signal, async (frames, from) => {
        await frames.write(encodeSummary(summaryOf(this.#ledger)), { signal })
        const { summary, update } = readResponse((await frames.read({ signal })).subarray())
        const news = this.#newsFor(summary, from)
        this.#receive(update, summary, from)
        await frames.write(encode(packUpdate(news)).slice(), { signal })
        // The peer answers once it has merged or refused the update.
        await frames.read({ signal })
        return summary
      })
    }
    try {
      return await withLoopTimeout(EXCHANGE_TIMEOUT_MS, exchange, { signal: this.#closing.signal })
    } catch (error) {
      areaLog('discovery').debug(`ledger exchange with ${peer.slice(-8)} failed: ${describeError(error)}`)
      return undefined
    }
  }

  /**
   * Syncs with a root, and returns whether that succeeded. Never rejects.
   *
   * @param rotation must then be that root's newest. A sync also succeeds if it is withheld, refused or outranked.
   */
  async confirm(peer: string, rotation?: Rotation): Promise<boolean> {
    if ((await this.compareWith(peer)) === undefined) return false
    if (rotation === undefined) return true
    const theirs = (await this.compareWith(peer))?.rotation
    return theirs !== undefined && compareRotations(theirs, rotation) === 0
  }

  close(): void {
    this.#closing.abort(new Error('the actor is shutting down'))
  }

  async #answer(stream: Stream, peer: string): Promise<void> {
    const exchange = async (signal: AbortSignal): Promise<void> => {
      await this.#withFrames(stream, peer, signal, async (frames, from) => {
        const theirs = readSummary((await frames.read({ signal })).subarray())
        const news = packUpdate(this.#newsFor(theirs, from))
        await frames.write(encode([encodeSummary(summaryOf(this.#ledger)), news]).slice(), { signal })
        const told = decode((await frames.read({ signal })).subarray())
        this.#receive(told, theirs, from)
        await frames.write(encode('done').slice(), { signal })
      })
    }
    try {
      await withLoopTimeout(EXCHANGE_TIMEOUT_MS, exchange, { signal: this.#closing.signal })
    } catch (error) {
      areaLog('discovery').debug(`ledger exchange started by ${peer.slice(-8)} failed: ${describeError(error)}`)
    }
  }

  async #withFrames<T>(
    stream: Stream,
    peer: string,
    signal: AbortSignal,
    talk: (frames: Frames, from: LedgerPeer) => Promise<T>,
  ): Promise<T> {
    const frames = lpStream(stream, { maxDataLength: MAX_LEDGER_BYTES })
    try {
      const result = await talk(frames, { id: peer, hasNewest: this.#secrets.hasNewest(peer) })
      await stream.close({ signal })
      return result
    } catch (error) {
      if (error instanceof FutureRotation && !this.#warnedOfClock) {
        this.#warnedOfClock = true
        areaLog('discovery').warn(error.message)
      }
      stream.abort(error as Error)
      throw error
    }
  }

  #receive(told: unknown, theirs: LedgerSummary, from: LedgerPeer): void {
    const news = unpackUpdate(told, this.#ledger.mesh, Date.now())
    this.#listener.onNews(news, from)
    if (news.rotation === undefined && theirs.rotation !== undefined && this.#ledger.isBehind(theirs.rotation))
      this.#listener.onWithheld(theirs.rotation, from)
  }

  /** Call this before merging the peer's update. */
  #newsFor(theirs: LedgerSummary, to: LedgerPeer): LedgerUpdate {
    const { rotation, banEntries: words } = this.#ledger
    const isNews =
      rotation !== undefined &&
      (theirs.rotation === undefined || compareRotations(rotation.rotation, theirs.rotation) > 0)
    const differs = !Buffer.from(theirs.bans).equals(summaryOf(this.#ledger).bans)
    return {
      rotation: isNews && this.#ledger.mayKnow(to) ? rotation : undefined,
      bans: differs ? words : [],
    }
  }
}
