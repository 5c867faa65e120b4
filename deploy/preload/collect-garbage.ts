/** Frees all unused memory of this process, and returns it to the system. Unlike `--expose-gc`, it adds no global. */
export async function collectGarbage(): Promise<void> {
  if (!process.features.inspector) return
  const { Session } = await import('node:inspector/promises')
  const session = new Session()
  session.connect()
  try {
    await session.post('HeapProfiler.collectGarbage')
  } finally {
    // V8 still uses the session while it answers.
    setImmediate(() => session.disconnect())
  }
}
