/** Exits once the streams are flushed, which `process.exit()` alone does not wait for. */
export async function exitWhenWritten(
  code: number,
  streams: readonly NodeJS.WriteStream[] = [process.stdout, process.stderr],
): Promise<never> {
  await Promise.all(streams.map(untilWritten))
  return process.exit(code)
}

async function untilWritten(stream: NodeJS.WriteStream): Promise<void> {
  // A reader that has gone must not change the exit code.
  stream.on('error', () => {})
  await new Promise<void>((written) => void stream.write('', () => written()))
}
