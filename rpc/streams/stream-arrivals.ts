import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { assembling } from './assembly-budget.ts'
import { Channel, type ChannelEvents } from './channel.ts'
import { cancelForCut } from './stream-cut.ts'
import type { Wire } from '../wire/wire.ts'

/**
 * Milliseconds that a call waits for its stream, and a stream for its call, unless the peer is known to be alive.
 * @limit Protocol
 */
export const ARRIVAL_TIMEOUT_MS = 10_000
/** Streams of one peer that may wait for their call at a time. @limit Protocol */
export const MAX_UNCLAIMED_STREAMS = 256

interface Arrival extends PromiseWithResolvers<Channel> {
  readonly peer: string
  readonly onCut: Channel['onCut']
  /** A stream of the peer broke before it named its call, so this one may never come. */
  mayBeLost: boolean
}

interface Unclaimed {
  readonly channel: Channel
  /** Frees the stream's slot and timer. */
  readonly settle: () => void
}

/** Matches calls, which arrive on the lane, with their data streams. Either may arrive first. */
export class StreamArrivals {
  readonly #waiting = new Map<string, Arrival>()
  readonly #unclaimed = new Map<string, Unclaimed>()
  /** Unclaimed streams per peer, so that one peer cannot use up another's slots. */
  readonly #unclaimedOf = new Map<string, number>()
  readonly #timers = new Set<LoopTimer>()
  readonly #onRefused: (peer: string) => void
  readonly #isAlive: (peer: string) => boolean

  /** @param onRefused called for each stream above a peer's limit */
  constructor(onRefused: (peer: string) => void = () => {}, isAlive: (peer: string) => boolean = () => false) {
    this.#isAlive = isAlive
    this.#onRefused = onRefused
  }

  /**
   * The channel of one part of a call. The call's task is cancelled if the stream does not come in time, or is cut.
   *
   * @param scope ends the wait
   */
  async expect(peer: string, id: number, part: number, task: CancelScope, scope = task): Promise<Channel> {
    const key = `${peer}:${id}:${part}`
    const onCut = (cause: Error): Error => cancelForCut(task, peer, cause)
    const early = this.#unclaimed.get(key)
    if (early !== undefined) {
      this.#unclaimed.delete(key)
      early.settle()
      early.channel.onCut = onCut
      return early.channel
    }
    const arrival: Arrival = { ...Promise.withResolvers<Channel>(), peer, onCut, mayBeLost: false }
    this.#waiting.set(key, arrival)
    const disarm = this.#arm(
      () => arrival.reject(onCut(new ProtocolError('the stream of the call did not arrive in time'))),
      () => !arrival.mayBeLost && this.#isAlive(peer),
    )
    try {
      return await untilCancelled(scope, arrival.promise)
    } catch (error) {
      void arrival.promise.then(
        (late) => late.abort(new ProtocolError('the call was cancelled')),
        () => {},
      )
      throw error
    } finally {
      disarm()
      this.#waiting.delete(key)
    }
  }

  /** Accepts a stream, whose first frame names its call. The stream is aborted if no call claims it in time. */
  accept(wire: Wire, peer: string): void {
    const others = this.#unclaimedOf.get(peer) ?? 0
    if (others >= MAX_UNCLAIMED_STREAMS) {
      wire.abort(new ProtocolError(`more than ${MAX_UNCLAIMED_STREAMS} streams of one peer wait for their call`))
      this.#onRefused(peer)
      this.#noteLoss(peer)
      return
    }
    this.#unclaimedOf.set(peer, others + 1)
    let key: string | undefined
    let settled = false
    const settle = (): void => {
      if (settled) return
      settled = true
      disarm()
      const left = (this.#unclaimedOf.get(peer) ?? 1) - 1
      if (left > 0) this.#unclaimedOf.set(peer, left)
      else this.#unclaimedOf.delete(peer)
    }
    const events: ChannelEvents = {
      onHello: (id, part) => {
        key = `${peer}:${id}:${part}`
        const call = this.#waiting.get(key)
        if (call !== undefined) {
          // Remove the entry now, so that a duplicate stream cannot match the same call.
          this.#waiting.delete(key)
          settle()
          channel.onCut = call.onCut
          call.resolve(channel)
        } else if (this.#unclaimed.has(key)) throw new ProtocolError(`two streams came for part ${part} of call ${id}`)
        else this.#unclaimed.set(key, { channel, settle })
      },
      onClose: (error) => {
        settle()
        // The stream of a cancelled call ends cleanly, so its error has no cause.
        if (key === undefined && error?.cause !== undefined) this.#noteLoss(peer)
        if (key !== undefined && this.#unclaimed.get(key)?.channel === channel) this.#unclaimed.delete(key)
      },
    }
    const channel = new Channel(wire, events, assembling.of(peer))
    const disarm = this.#arm(
      () => channel.abort(new ProtocolError('no call claimed the stream in time')),
      () => this.#isAlive(peer),
    )
  }

  close(): void {
    for (const { channel } of this.#unclaimed.values()) channel.abort(new ProtocolError('the actor is ending'))
    for (const call of this.#waiting.values()) call.reject(new ProtocolError('the actor is ending'))
    for (const timer of this.#timers) timer.stop()
  }

  #noteLoss(peer: string): void {
    for (const arrival of this.#waiting.values()) arrival.mayBeLost ||= arrival.peer === peer
  }

  #arm(onTimeout: () => void, keepWaiting: () => boolean): () => void {
    const expire = (): void => {
      this.#timers.delete(timer)
      onTimeout()
    }
    const timer = new LoopTimer(ARRIVAL_TIMEOUT_MS, expire, keepWaiting)
    this.#timers.add(timer)
    return () => {
      timer.stop()
      this.#timers.delete(timer)
    }
  }
}
