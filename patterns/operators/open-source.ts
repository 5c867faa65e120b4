import { Readable } from 'node:stream'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { destroyable } from '../../rpc/streams/destroyable.ts'

/** Anything that `for await` can read. */
export type Source<T> = Iterable<T | PromiseLike<T>> | AsyncIterable<T>

/** An open {@link Source}. */
export interface SourceReader<T> {
  /** Returns a promise only if it has to wait. */
  next(): IteratorResult<T, unknown> | Promise<IteratorResult<T, unknown>>
  close(): Promise<unknown>
}

/** @throws InvalidArgument naming the function `verb`, if the value is not iterable */
export function checkSource(verb: string, source: unknown): void {
  if (!(Symbol.asyncIterator in Object(source) || Symbol.iterator in Object(source)))
    throw new InvalidArgument(`${verb} takes an iterable or an async iterable, got ${showGiven(source)}`)
}

/** Opens a source. Node and web streams can be closed during a pending read, which their own iterators cannot. */
export function openSource<T>(source: Source<T>): SourceReader<T> {
  if (source instanceof ReadableStream) {
    const reader = (source as ReadableStream<T>).getReader()
    return { next: async () => (await reader.read()) as IteratorResult<T>, close: async () => await reader.cancel() }
  }
  if (Symbol.asyncIterator in Object(source)) {
    const stream = source instanceof Readable ? destroyable(source) : (source as AsyncIterable<T>)
    const items = stream[Symbol.asyncIterator]() as AsyncIterator<T>
    return {
      next: () => Promise.resolve(items.next()),
      close: async () => {
        if (stream instanceof Readable) stream.destroy()
        await items.return?.()
      },
    }
  }
  const items = (source as Iterable<T | PromiseLike<T>>)[Symbol.iterator]()
  return {
    next: () => {
      const item = items.next()
      if (item.done === true || !isThenable(item.value)) return item as IteratorResult<T>
      return Promise.resolve(item.value).then((value) => ({ done: false, value }))
    },
    close: async () => items.return?.(),
  }
}

/** Whether a source's error only says that it was stopped: by the scope's cancel, or as a destroyed Node stream. */
export function isClosingError(error: unknown, scope: CancelScope): boolean {
  const code = (error as { code?: unknown } | null | undefined)?.code
  return code === 'ERR_STREAM_PREMATURE_CLOSE' || isCancellationError(error, scope.reason)
}

function isThenable(value: unknown): boolean {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}
