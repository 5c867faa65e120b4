import { Ring } from '../../node/async/ring.ts'

/** Maximum buffered writes. The oldest is dropped first. */
const MAX_HELD = 200

/** Buffers stderr to keep it off the screen. Returns a function that restores it and prints the buffer. */
export function holdErrors(): () => void {
  const { stderr } = process
  if (!stderr.isTTY) return () => {}
  const held = new Ring<string | Uint8Array>({ maxItems: MAX_HELD })
  const write = stderr.write.bind(stderr)
  stderr.write = (piece: string | Uint8Array, ...rest: unknown[]): boolean => {
    held.push(piece)
    const done = rest.at(-1)
    if (typeof done === 'function') queueMicrotask(() => void done())
    return true
  }
  return () => {
    stderr.write = write
    for (const piece of held.take()) write(piece)
  }
}
