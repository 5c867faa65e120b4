import { TERMINAL_FLAGS } from '../protocol.ts'

const ERASE_LINE = Buffer.from('\r\u001b[K')
const NEWLINE = 0x0a

/**
 * Keeps this process's output off the line of the program's prompt. While the prompt is open, each write replaces it
 * and asks for a redraw. Nothing is buffered, so a crash loses no output. Returns a function that undoes this.
 *
 * @param flags shared with the agent, because a busy or stepping actor reads no messages
 */
export function shareTerminal(flags: Int32Array): () => void {
  const undo = [process.stdout, process.stderr].filter(({ isTTY }) => isTTY).map((stream) => wrapWrite(stream, flags))
  return () => {
    Atomics.store(flags, TERMINAL_FLAGS.prompts, 0)
    for (const restore of undo) restore()
  }
}

function wrapWrite(stream: { write: (...args: never[]) => boolean }, flags: Int32Array): () => void {
  const original = stream.write as (...args: unknown[]) => boolean
  const write = (chunk: unknown, ...rest: unknown[]): boolean => {
    const hasText = (typeof chunk === 'string' || chunk instanceof Uint8Array) && chunk.length > 0
    if (!hasText || Atomics.load(flags, TERMINAL_FLAGS.prompts) <= 0) return original.call(stream, chunk, ...rest)
    const encoding = typeof rest[0] === 'string' ? (rest[0] as BufferEncoding) : undefined
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk
    // The redraw would erase an unfinished line.
    const end = Buffer.from(bytes.at(-1) === NEWLINE ? [] : [NEWLINE])
    const hasRoom = original.call(stream, Buffer.concat([ERASE_LINE, bytes, end]), ...rest)
    Atomics.store(flags, TERMINAL_FLAGS.hasPrinted, 1)
    return hasRoom
  }
  stream.write = write
  return () => {
    // Another library may have wrapped this function meanwhile.
    if (stream.write === write) stream.write = original
  }
}
