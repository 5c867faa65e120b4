import type { Sample } from './fixtures/workload.ts'

/** Room for bounded tables that are still filling, such as tombstones. */
const MAX_HEAP_GROWTH = 2_000_000
/** Room for connections that are closing at the moment of a sample. */
const MAX_DESCRIPTOR_GROWTH = 4

/** Compares each long-lived actor's samples from the middle and the end of a soak. */
export function compareSamples(middle: readonly Sample[], end: readonly Sample[]): { text: string; flat: boolean }[] {
  return end.map(({ actor, bytes, descriptors }) => {
    const before = middle.find((sample) => sample.actor === actor)!
    return {
      text: `${actor}: heap ${megabytes(before.bytes)} -> ${megabytes(bytes)} MB, descriptors ${before.descriptors} -> ${descriptors}`,
      flat: bytes - before.bytes <= MAX_HEAP_GROWTH && descriptors - before.descriptors <= MAX_DESCRIPTOR_GROWTH,
    }
  })
}

export function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(1)
}
