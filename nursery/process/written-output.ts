/** Tells, from now on, which standard streams were asked for: to make one for nothing costs a millisecond and half a megabyte. */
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

/** Resolves when what was written has left this process, which `process.exit()` does not wait for. */
export async function untilWritten(stream: NodeJS.WriteStream): Promise<void> {
  await new Promise<void>((written) => void stream.write('', () => written()))
}
