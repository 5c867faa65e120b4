/** Waits until the stream is flushed, which `process.exit()` does not do. */
export async function untilWritten(stream: NodeJS.WriteStream): Promise<void> {
  await new Promise<void>((written) => void stream.write('', () => written()))
}
