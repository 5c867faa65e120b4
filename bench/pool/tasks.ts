// The work of both pools. It imports nothing, so piscina's threads do not load greenroom.

export function increment(n: number): number {
  return n + 1
}

/** @param ms CPU time to use */
export function compute(ms: number): number {
  const start = process.threadCpuUsage()
  for (;;) {
    const { user, system } = process.threadCpuUsage(start)
    if (user + system >= ms * 1_000) return ms
  }
}
