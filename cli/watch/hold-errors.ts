/** Maximum buffered writes. The oldest is dropped first. */
const MAX_HELD = 200

/** Buffers stderr to keep it off the screen. Returns a function that restores it and optionally prints the buffer. */
export function holdErrors(): (show: boolean) => void {
  const { stderr } = process
  if (!stderr.isTTY) return () => {}
  const held: (string | Uint8Array)[] = []
  const write = stderr.write.bind(stderr)
  stderr.write = (piece: string | Uint8Array, ...rest: unknown[]): boolean => {
    held.push(piece)
    if (held.length > MAX_HELD) held.shift()
    const done = rest.at(-1)
    if (typeof done === 'function') queueMicrotask(() => void done())
    return true
  }
  return (show) => {
    stderr.write = write
    if (show) for (const piece of held.splice(0)) write(piece)
  }
}
