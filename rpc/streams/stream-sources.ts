import { Readable } from 'node:stream'
import { types } from 'node:util'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { type Cancelled, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { MAX_STREAM_ARGUMENTS, type StreamArgument } from '../wire/protocol.ts'
import { destroyable } from './destroyable.ts'
import { StreamReader } from './stream-reader.ts'
import { Subscriber } from './subscriber.ts'

/** How long a call or an operator waits for the clean-up of a source that is busy with a read. @limit Internal */
export const SOURCE_RETURN_MS = 1_000

/** Milliseconds to wait for a source to close. A call's stream bounds that itself, by its `graceMs`. */
export function returnMsOf(source: unknown): number {
  return source instanceof StreamReader && !(source instanceof Subscriber) ? Infinity : SOURCE_RETURN_MS
}

/** The caller's side of a streaming argument. */
export interface StreamSource {
  readonly index: number
  readonly shape: StreamArgument[1]
  /** Milliseconds to wait for {@link leave}. */
  readonly returnMs: number
  /** The scope to read in, if it differs from the call's. */
  readonly scope?: CancelScope
  next(): Promise<IteratorResult<unknown, unknown>>
  /**
   * Closes the source unless other calls read it, even during a pending `next()`. Resolves after its clean-up.
   *
   * @param reason the call's cancel reason, if any
   */
  leave(reason?: Cancelled): Promise<unknown>
}

/**
 * Whether an argument is streamed: any async iterable or `ReadableStream`. Promises are excluded, because a call's
 * promise can have an async iterator that only throws.
 */
export function isStream(argument: unknown): argument is AsyncIterable<unknown> {
  return (
    typeof argument === 'object' &&
    argument !== null &&
    !types.isProxy(argument) &&
    // Safari's `ReadableStream` is not async iterable.
    (Symbol.asyncIterator in argument || argument instanceof ReadableStream) &&
    !types.isPromise(argument)
  )
}

/**
 * Separates streaming arguments from plain values. The caller must `leave` every returned source.
 *
 * @param scope the call's scope
 * @throws LimitExceeded above {@link MAX_STREAM_ARGUMENTS} streams
 * @throws InvalidArgument if a `ReadableStream` is locked, or an earlier call has failed and closed a stream
 */
export function takeSources(
  args: readonly unknown[],
  scope: CancelScope,
): { values: unknown[]; sources: StreamSource[] } {
  const streams = args.filter(isStream).length
  if (streams > MAX_STREAM_ARGUMENTS)
    throw new LimitExceeded(
      'MAX_STREAM_ARGUMENTS',
      `${streams} arguments are streams, at most ${MAX_STREAM_ARGUMENTS} can be: merge some of them`,
    )
  const locked = args.findIndex((arg) => arg instanceof ReadableStream && arg.locked)
  if (locked >= 0) throw new InvalidArgument(`args[${locked}] is a ReadableStream that is locked to another reader`)
  // A closed generator or request would read as empty, or without its start.
  const closed = args.findIndex((arg) => closedByFailure.has(arg as object))
  if (closed >= 0)
    throw new InvalidArgument(`args[${closed}] was closed when an earlier call failed: open a new stream`)
  const values: unknown[] = []
  const sources: StreamSource[] = []
  for (const [index, arg] of args.entries()) {
    values.push(isStream(arg) ? null : arg)
    if (isStream(arg)) sources.push(sourceOf(arg, index, scope))
  }
  return { values, sources }
}

/** How many calls hold a stream that none has opened yet. An opened one has `Infinity`, because its readers close it. */
const holders = new WeakMap<object, number>()
const closedByFailure = new WeakSet<object>()

/**
 * Holds the streams among a call's arguments. The returned function releases them, closes each that no call holds or has
 * opened, and waits a bounded time for that.
 */
export function holdStreams(args: readonly unknown[]): () => Promise<unknown> {
  const streams = args.filter(isStream)
  for (const stream of streams) {
    // An error without a listener would crash the caller, as that of a missing file. The first read throws it.
    if (!holders.has(stream) && 'on' in stream && 'pipe' in stream) (stream as Readable).on('error', () => {})
    holders.set(stream, (holders.get(stream) ?? 0) + 1)
  }
  const release = async (stream: AsyncIterable<unknown>): Promise<void> => {
    holders.set(stream, holders.get(stream)! - 1)
    if (holders.get(stream) !== 0) return
    const closing = leaveAll([sourceOf(stream, 0, currentScope())])
    noteFailed([stream])
    await closing
  }
  // A stream that cannot be opened, such as a locked one, has already failed the call.
  return async () => await Promise.allSettled(streams.map(release))
}

/** Keeps later calls from taking the streams that a failed call has closed. */
export function noteFailed(args: readonly unknown[]): void {
  for (const stream of args.filter(isStream)) {
    // A web stream stays locked, and any other iterable gives the next call a new iterator.
    const isReadOnce = 'return' in stream || stream instanceof Readable
    if (isReadOnce && !shared.has(stream as Readable)) closedByFailure.add(stream)
  }
}

/** Closes the sources of a call that did not start, and waits a bounded time for their clean-up. */
export async function leaveAll(sources: readonly StreamSource[]): Promise<void> {
  // The call's own error says more than that of a clean-up.
  await Promise.allSettled(sources.map(async (source) => await waitAtMost(source.returnMs, source.leave())))
}

function sourceOf(stream: AsyncIterable<unknown>, index: number, scope: CancelScope): StreamSource {
  holders.set(stream, Infinity)
  if (stream instanceof ReadableStream) return readableSource(stream as ReadableStream<unknown>, index)
  const source = SharedSource.join(stream, scope)
  return {
    index,
    shape: 'iterable',
    returnMs: returnMsOf(stream),
    scope: source.scope,
    next: () => source.next(),
    leave: async (reason) => await source.leave(reason),
  }
}

/** Uses a reader, because the stream's iterator cannot be closed during a pending read. */
function readableSource(stream: ReadableStream<unknown>, index: number): StreamSource {
  const reader = stream.getReader()
  return {
    index,
    shape: 'readable',
    returnMs: SOURCE_RETURN_MS,
    next: async () => await reader.read(),
    leave: async () => await reader.cancel(),
  }
}

function isPrematureClose(error: unknown): boolean {
  return (error as NodeJS.ErrnoException | null)?.code === 'ERR_STREAM_PREMATURE_CLOSE'
}

type Items = AsyncIterator<unknown, unknown>

/** Active sources, keyed by iterator. A Readable is its own key, because it returns a new iterator each time. */
const shared = new WeakMap<Items | Readable, SharedSource>()

/**
 * An iterator whose items are split among the calls that read it. It is closed when the last call leaves.
 *
 * It runs in its own scope, so that cancelling one call does not interrupt it for the others.
 */
class SharedSource {
  readonly #key: Items | Readable
  readonly #source: Items | Readable
  readonly #items: Items
  /** Readers must call `next()` in this scope. */
  readonly scope: CancelScope
  #readers = 0
  /** The reason of the last cancelled reader, whose read may still be pending. */
  #reason: Cancelled | undefined
  #failure: { readonly error: unknown } | undefined
  #cleanUpFailure: { readonly error: unknown } | undefined

  private constructor(key: Items | Readable, reader: CancelScope) {
    this.#key = key
    this.#source = key instanceof Readable ? destroyable(key) : key
    this.#items = this.#source instanceof Readable ? this.#source[Symbol.asyncIterator]() : this.#source
    this.scope = CancelScope.beside(reader)
    shared.set(key, this)
  }

  /** Adds a reader, which must call `leave` once. @param reader the scope of the reading call */
  static join(stream: AsyncIterable<unknown>, reader: CancelScope): SharedSource {
    const key = stream instanceof Readable ? stream : stream[Symbol.asyncIterator]()
    const source = shared.get(key) ?? new SharedSource(key, reader)
    source.#admit(reader)
    return source
  }

  /** Throws the source's error to every reader. */
  async next(): Promise<IteratorResult<unknown, unknown>> {
    try {
      const result = await this.#items.next()
      // A generator throws only once and then reports that it is done.
      if (result.done === true && this.#failure !== undefined) throw this.#failure.error
      return result
    } catch (error) {
      // `leave` has destroyed the Readable under this read, which is no fault of the source.
      if (this.#key instanceof Readable && isPrematureClose(error)) this.scope.throwIfCancelled()
      if (this.scope.cancelled) this.#cleanUpFailure ??= { error }
      else this.#failure ??= { error }
      throw error
    }
  }

  /** Removes a reader. The last one closes the source, and rejects if the clean-up throws. */
  async leave(reason: Cancelled | undefined): Promise<void> {
    this.#readers -= 1
    this.#reason = reason ?? this.#reason
    if (this.#readers > 0) return
    shared.delete(this.#key)
    if (this.#reason !== undefined) this.scope.cancel(this.#reason)
    // The iterator of a Readable waits for a pending read before it returns, and that read may never end.
    if (this.#source instanceof Readable) this.#source.destroy()
    await this.scope.run(async () => await this.#items.return?.())
    if (this.#cleanUpFailure !== undefined) throw this.#cleanUpFailure.error
  }

  /** The source gets the longest `ackMs` of its readers. It has no deadline, because the last reader cancels it. */
  #admit({ ackMs }: CancelScope): void {
    this.#readers += 1
    if (ackMs !== undefined) this.scope.ackMs = Math.max(ackMs, this.scope.ackMs ?? 0)
  }
}
