import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, Cancelled, RemoteActorError } from '../../node/errors/errors.ts'
import { isTooLarge } from '../codec/heap-budget.ts'
import type { Channel } from './channel.ts'
import { type CallScope, type ReadyRequest, receiveArguments } from './large-values.ts'
import { type CallRequest, PART_FIRST_ARGUMENT } from '../wire/protocol.ts'
import type { StreamArrivals } from './stream-arrivals.ts'

/** The errors that callers' own streaming arguments have thrown here. */
export const argumentFailures: WeakSet<RemoteActorError> = new WeakSet()

/** Marks an error that a function rethrew from a streaming argument. The caller has the original. */
export class SourceRaised extends Error {
  readonly #index: number

  constructor(index: number, cause: unknown) {
    super(`argument ${index} raised`, { cause })
    this.#index = index
  }

  get index(): number {
    return this.#index
  }

  /** Like `instanceof`, but runs no proxy traps of the thrown value. */
  static is(thrown: unknown): thrown is SourceRaised {
    return typeof thrown === 'object' && thrown !== null && #index in thrown
  }
}

/**
 * Receives a call's arguments and runs it. A streaming argument becomes an async iterable, or a `ReadableStream` if the
 * caller passed one. All are closed when the call ends.
 *
 * @throws SourceRaised if the function rethrew an argument's error
 */
export async function withArguments(
  request: CallRequest,
  arrivals: StreamArrivals,
  peer: string,
  scope: CallScope,
  perform: (request: ReadyRequest) => Promise<unknown>,
): Promise<unknown> {
  const streams = request.streams.map(([index, shape]) => {
    const stream = new ArgumentStream(request.id, index, arrivals, peer, scope)
    return { index, shape, stream }
  })
  try {
    const ready = await receiveArguments(request, arrivals, peer, scope)
    const args = [...ready.args]
    for (const { index, shape, stream } of streams)
      args[index] = shape === 'readable' ? ReadableStream.from(stream) : stream
    return await perform({ ...ready, args })
  } catch (error) {
    const raised = streams.find(({ stream }) => stream.failure !== undefined && stream.failure === error)
    throw raised === undefined ? error : new SourceRaised(raised.index, error)
  } finally {
    for (const { stream } of streams) stream.close()
  }
}

/** The callee's side of a streaming argument. Leaving it closes the caller's source. */
class ArgumentStream implements AsyncIterableIterator<unknown, undefined> {
  readonly index: number
  /** The source's error, once a read has thrown it. */
  failure: RemoteActorError | undefined
  readonly #peer: string
  readonly #scope: CancelScope
  readonly #arriving: CancelScope
  readonly #arrival: Promise<Channel>
  #channel: Channel | undefined
  #left = false
  #over: Cancelled | undefined

  constructor(id: number, index: number, arrivals: StreamArrivals, peer: string, scope: CallScope) {
    this.index = index
    this.#peer = peer
    this.#scope = scope
    this.#arriving = new CancelScope(scope)
    this.#arrival = arrivals.expect(peer, id, PART_FIRST_ARGUMENT + index, scope, this.#arriving)
    this.#arrival.then(
      (channel) => {
        this.#channel = channel
        channel.chargeTo(scope.heap)
        // The callee sends no items. Ending its side now lets the stream close after the last item.
        channel.end()
        if (this.#left) channel.close()
      },
      () => {},
    )
  }

  next(): Promise<IteratorResult<unknown, undefined>> {
    const item = this.#left || this.#scope.cancelled ? undefined : this.#channel?.takeQueued()
    return item === undefined ? this.#nextLater() : Promise.resolve(item)
  }

  async #nextLater(): Promise<IteratorResult<unknown, undefined>> {
    if (this.#over !== undefined) throw this.#over
    if (this.#left) return { done: true, value: undefined }
    this.#scope.throwIfCancelled()
    try {
      const channel = this.#channel ?? (await this.#arrival)
      return await channel.next()
    } catch (error) {
      if (this.#over !== undefined) throw this.#over
      if (this.#left) return { done: true, value: undefined }
      if (error instanceof Cancelled || isTooLarge(error)) throw error
      if (error instanceof RemoteActorError) {
        this.failure = error
        argumentFailures.add(error)
        throw error
      }
      // A cut cancels the scope, so only a caller that broke the protocol is left.
      this.#scope.throwIfCancelled()
      const caller = { name: 'the caller', id: this.#peer }
      throw new ActorDied(caller, `args[${this.index}] was cut before its end`, { cause: error })
    }
  }

  return(): Promise<IteratorResult<unknown, undefined>> {
    this.#leave()
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** Called when the call ends. Pending and later reads throw Cancelled. */
  close(): void {
    this.#over = new Cancelled('the callee', `the call that args[${this.index}] belonged to has ended`)
    this.#leave()
  }

  #leave(): void {
    if (this.#left) return
    this.#left = true
    this.#arriving.cancel('the call no longer reads this argument')
    this.#arriving.close()
    this.#channel?.close()
  }
}
