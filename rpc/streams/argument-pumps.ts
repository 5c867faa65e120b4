import { CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { type ActorRef, Cancelled, type RemoteActorError } from '../../node/errors/errors.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { Channel } from './channel.ts'
import { encodeFailure } from '../codec/error-codec.ts'
import { PART_FIRST_ARGUMENT, type StreamArgument } from '../wire/protocol.ts'
import { isStream, leaveAll, noteFailed, type StreamSource, takeSources } from './stream-sources.ts'
import type { Wire } from '../wire/wire.ts'

/** A started call, with or without streaming arguments. */
export interface RunningCall {
  readonly id: number
  readonly outcome: Promise<unknown>
  /**
   * @param cut the call's data stream broke; if the peer died, report the death instead of the cancel
   * @param ackMs milliseconds to wait for the callee's acknowledgement
   */
  cancel(reason: Cancelled, cut?: boolean, ackMs?: number): void
}

/** A new stream to the callee, for one part of a call. */
export interface PartWire {
  readonly wire: Wire
  /** Whether failures sent to the callee include stacks. Known after tree authentication. */
  readonly peer: { readonly peerSeesStacks: boolean }
}

/** Callbacks that send the request and open streams for its arguments. */
export interface CallStart {
  readonly self: ActorRef
  readonly scope: CancelScope
  start(values: readonly unknown[], streams?: readonly StreamArgument[]): Promise<RunningCall>
  openPart(): Promise<PartWire>
}

const ofSource = new WeakMap<RemoteActorError, number>()

/** Records that a failure came from the caller's own streaming argument. */
export function noteSource(failure: RemoteActorError, index: number): void {
  ofSource.set(failure, index)
}

/**
 * Starts a call; arguments that are async iterables or `ReadableStream`s stream to the callee, each over a libp2p
 * stream of its own, until the callee leaves them or the call ends.
 */
export async function startCall(args: readonly unknown[], how: CallStart): Promise<RunningCall> {
  if (!args.some(isStream)) return await how.start(args)
  const { values, sources } = takeSources(args, how.scope)
  try {
    const call = await how.start(
      values,
      sources.map(({ index, shape }) => [index, shape]),
    )
    const running = new CallWithSources(call, sources, how)
    running.outcome.catch(() => noteFailed(args))
    return running
  } catch (error) {
    await leaveAll(sources)
    noteFailed(args)
    throw error
  }
}

/** A call whose outcome waits a bounded time for its streaming arguments to close. */
class CallWithSources implements RunningCall {
  readonly id: number
  readonly outcome: Promise<unknown>
  readonly #call: RunningCall
  readonly #pumps: readonly ArgumentPump[]
  readonly #cut = new Cancelled('the caller', 'an argument could not be streamed')

  constructor(call: RunningCall, sources: readonly StreamSource[], how: CallStart) {
    this.id = call.id
    this.#call = call
    this.#pumps = sources.map(
      (source) => new ArgumentPump(source, call.id, how, () => this.#call.cancel(this.#cut, true)),
    )
    this.outcome = this.#settle()
  }

  cancel(reason: Cancelled, cut?: boolean, ackMs?: number): void {
    for (const pump of this.#pumps) pump.stop(reason)
    this.#call.cancel(reason, cut, ackMs)
  }

  async #settle(): Promise<unknown> {
    try {
      const value = await this.#call.outcome
      await this.#stopPumps()
      for (const { cleanUpFailure } of this.#pumps) if (cleanUpFailure !== undefined) throw cleanUpFailure.error
      return value
    } catch (error) {
      await this.#stopPumps()
      throw this.#original(error)
    } finally {
      for (const pump of this.#pumps) pump.close()
    }
  }

  async #stopPumps(): Promise<void> {
    const over = new Cancelled('the callee', 'the call that reads this argument has ended')
    for (const pump of this.#pumps) pump.stop(over)
    await Promise.all(this.#pumps.map(async ({ source, left }) => await waitAtMost(source.returnMs, left)))
  }

  /** Restores the original error if the failure came from one of the caller's arguments. */
  #original(error: unknown): unknown {
    const source = ofSource.get(error as RemoteActorError)
    const pump = this.#pumps.find((one) =>
      error === this.#cut ? one.failure !== undefined : one.source.index === source,
    )
    return pump?.failure === undefined ? error : pump.failure.error
  }
}

/** Sends the items of one argument, in the scope of its call, as the callee grants credits for them. */
class ArgumentPump {
  readonly source: StreamSource
  /** Resolves when the source has ended or finished its clean-up. */
  readonly left: Promise<void>
  /** The error from reading the source or opening its stream. */
  failure: { readonly error: unknown } | undefined
  /** The error from closing the source. */
  cleanUpFailure: { readonly error: unknown } | undefined
  readonly #how: CallStart
  readonly #scope: CancelScope
  readonly #context = new SavedContext()
  readonly #left = Promise.withResolvers<void>()
  #channel: Channel | undefined
  #leaving = false
  #closed = false

  /** @param onCut called if the stream cannot be opened, which must end the call */
  constructor(source: StreamSource, id: number, how: CallStart, onCut: () => void) {
    this.source = source
    this.left = this.#left.promise
    this.#how = how
    this.#scope = new CancelScope(how.scope)
    this.#scope.onCancel(() => void this.#leave())
    void this.#run(id, onCut)
  }

  stop(reason: Cancelled): void {
    this.#scope.cancel(reason)
  }

  /** Closes the stream. Call this after the call has ended, so that the callee sees a cancel on the lane first. */
  close(): void {
    this.#closed = true
    this.#scope.close()
    this.#channel?.close()
  }

  async #run(id: number, onCut: () => void): Promise<void> {
    let stacks = (): boolean => false
    try {
      const { wire, peer } = await this.#how.openPart()
      if (this.#closed) {
        wire.close()
        return
      }
      stacks = () => peer.peerSeesStacks
      this.#channel = new Channel(wire, {
        onClose: () => this.#scope.cancel(new Cancelled('the callee', 'it left the stream')),
      })
      this.#channel.hello(id, PART_FIRST_ARGUMENT + this.source.index)
    } catch (error) {
      if (this.#scope.cancelled) return
      this.failure = { error }
      onCut()
      return
    }
    // A generator runs in the scope of the code that calls next().
    await (this.source.scope ?? this.#scope).run(async () => await this.#pump(this.#channel!, stacks))
  }

  async #pump(channel: Channel, stacks: () => boolean): Promise<void> {
    let sending = false
    try {
      while (!this.#scope.cancelled) {
        sending = false
        const { done, value } = await this.source.next()
        if (done) {
          channel.end()
          this.#left.resolve()
          return
        }
        sending = true
        const waiting = channel.send(value)
        if (waiting !== undefined) await untilCancelled(this.#scope, waiting)
      }
    } catch (error) {
      if (this.#scope.cancelled) {
        if (!sending) this.#noteCleanUp(error)
        return
      }
      this.failure = { error }
      channel.break(encodeFailure(error, this.#how.self, stacks()))
      void this.#leave()
    }
  }

  async #leave(): Promise<void> {
    if (this.#leaving) return
    this.#leaving = true
    try {
      await this.#scope.runIn(this.#context, async () => await this.source.leave(this.#scope.reason))
    } catch (error) {
      this.#noteCleanUp(error)
    } finally {
      this.#left.resolve()
    }
  }

  #noteCleanUp(error: unknown): void {
    if (isCancellationError(error, this.#scope.reason) || isCancellationError(error, this.source.scope?.reason)) return
    this.cleanUpFailure ??= { error }
  }
}
