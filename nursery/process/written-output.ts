/** Tracks which standard streams are accessed from now on. Creating an unused one costs 1 ms and 0.5 MB. */
export function usedOutput(): () => NodeJS.WriteStream[] {
  const used = new Set<NodeJS.WriteStream>()
  for (const name of ['stdout', 'stderr'] as const) {
    const own = Object.getOwnPropertyDescriptor(process, name)!
    const get = (): NodeJS.WriteStream => {
      const stream = own.get!.call(process) as NodeJS.WriteStream
      used.add(stream)
      return stream
    }
    Object.defineProperty(process, name, { configurable: true, enumerable: true, get })
  }
  return () => [...used]
}

/** Waits until the stream is flushed, which `process.exit()` does not do. */
export async function untilWritten(stream: NodeJS.WriteStream): Promise<void> {
  await new Promise<void>((written) => void stream.write('', () => written()))
}
