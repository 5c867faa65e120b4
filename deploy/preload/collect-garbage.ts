/** Frees all unused memory of this process, and returns it to the system. Unlike `--expose-gc`, it adds no global. */
export async function collectGarbage(): Promise<void> {
  if (!process.features.inspector) return
  const { Session } = await import('node:inspector/promises')
  const session = new Session()
  try {
    session.connect()
    await session.post('HeapProfiler.collectGarbage')
  } catch (error) {
    // Under `--permission`, the program decides whether it has the inspector. Its garbage then counts as memory.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_ACCESS_DENIED') throw error
  } finally {
    // V8 still uses the session while it answers.
    setImmediate(() => session.disconnect())
  }
}
