import type { Readable, Writable } from 'node:stream'
import type { RunProcessOptions } from './run-process-types.ts'

/**
 * Takes charge of the caller's streams while `run` runs. It closes the input in any case. After a failure it destroys the
 * outputs with the error, so that no reader takes a part for the whole.
 *
 * @param options not yet checked
 */
export async function withGivenStreams<T>(options: RunProcessOptions, run: () => Promise<T>): Promise<T> {
  const { input, stdout, stderr } = options ?? {}
  // An error without a listener would crash the caller, as that of a missing file. It is thrown when the stream is used.
  for (const stream of [input, stdout, stderr]) if (isClosable(stream)) stream.on('error', () => {})
  try {
    return await run()
  } catch (error) {
    for (const stream of [stdout, stderr]) if (isClosable(stream)) stream.destroy(error as Error)
    throw error
  } finally {
    closeInput(input)
  }
}

/** Whether it is a stream of Node, and none of this process's standard streams. */
export function isClosable(given: unknown): given is Readable | Writable {
  const { on, destroy, fd } = Object(given) as Record<string, unknown>
  if (typeof on !== 'function' || typeof destroy !== 'function') return false
  // To compare it with `process.stdin` would open that.
  return fd !== 0 && given !== process.stdout && given !== process.stderr
}

function closeInput(input: unknown): void {
  // A server closes its own requests. To destroy one would also cut off the answer.
  const isRequest = typeof (input as { method?: unknown } | undefined)?.method === 'string'
  if (isClosable(input) && !isRequest) input.destroy()
  // It rejects only if the stream has failed or is being read, and nothing needs it any longer.
  if (input instanceof ReadableStream) input.cancel().catch(() => {})
}
