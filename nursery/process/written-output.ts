/** Waits until the stream is flushed, which `process.exit()` does not do. Call it only to exit: it hides errors. */
export async function untilWritten(stream: NodeJS.WriteStream): Promise<void> {
  // A reader that has gone must not change the exit code.
  stream.on('error', () => {})
  await new Promise<void>((written) => void stream.write('', () => written()))
}
