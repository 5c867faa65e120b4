import { types } from 'node:util'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { type Cancelled, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { MAX_STREAM_ARGUMENTS, type StreamArgument } from '../wire/protocol.ts'
import { SharedSource } from './shared-source.ts'

/** The caller's side of a streaming argument. */
export interface StreamSource {
  readonly index: number
  readonly shape: StreamArgument[1]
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
    Symbol.asyncIterator in argument &&
    !types.isPromise(argument)
  )
}

/**
 * Separates streaming arguments from plain values. The caller must `leave` every returned source.
 *
 * @param scope the call's scope
 * @throws LimitExceeded above {@link MAX_STREAM_ARGUMENTS} streams
 * @throws InvalidArgument if a `ReadableStream` is locked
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
  const values: unknown[] = []
  const sources: StreamSource[] = []
  for (const [index, arg] of args.entries()) {
    values.push(isStream(arg) ? null : arg)
    if (isStream(arg)) sources.push(sourceOf(arg, index, scope))
  }
  return { values, sources }
}

function sourceOf(stream: AsyncIterable<unknown>, index: number, scope: CancelScope): StreamSource {
  if (stream instanceof ReadableStream) return readableSource(stream as ReadableStream<unknown>, index)
  const source = SharedSource.join(stream, scope)
  return {
    index,
    shape: 'iterable',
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
    next: async () => await reader.read(),
    leave: async () => await reader.cancel(),
  }
}
