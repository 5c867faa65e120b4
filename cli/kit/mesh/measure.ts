import { type Portal, sleep } from '../../../index.ts'

/** Calls in flight during the throughput measurement. */
const BENCH_CONCURRENCY = 64
/** Payload sizes of calls and small items, and of large items. */
const BENCH_CALL_BYTES = 32
const BENCH_ITEM_BYTES = 64 * 1024
/** Calls that are made first and not counted. */
const WARM_UP = 200

/** Benchmark results between two members. */
export interface BenchNumbers {
  /** Latency of sequential calls. */
  readonly calls: {
    readonly count: number
    readonly p50Us: number
    readonly p99Us: number
    readonly maxUs: number
  }
  /** 64 at a time. */
  readonly callsPerS: number
  readonly itemsPerS: number
  readonly streamBytesPerS: number
}

/** @param forMs the duration of each of the four measurements */
export async function measure(portal: Portal, forMs: number): Promise<BenchNumbers> {
  const payload = new Uint8Array(BENCH_CALL_BYTES)
  const call = async (): Promise<unknown> => await portal.call('greenroom-bench#echo', payload)
  for (let i = 0; i < WARM_UP; i++) await call()
  const calls = await sequential(call, forMs)
  const callsPerS = await concurrent(call, forMs)
  const small = await streamed(portal, BENCH_CALL_BYTES, forMs)
  const large = await streamed(portal, BENCH_ITEM_BYTES, forMs)
  return { calls, callsPerS, itemsPerS: small, streamBytesPerS: large * BENCH_ITEM_BYTES }
}

async function sequential(call: () => Promise<unknown>, forMs: number): Promise<BenchNumbers['calls']> {
  const times: number[] = []
  for (const end = performance.now() + forMs; performance.now() < end;) {
    const began = performance.now()
    await call()
    times.push((performance.now() - began) * 1_000)
  }
  const sorted = Float64Array.from(times).sort()
  const at = (share: number): number => Math.round(sorted[Math.floor((sorted.length - 1) * share)] ?? 0)
  return { count: sorted.length, p50Us: at(0.5), p99Us: at(0.99), maxUs: at(1) }
}

async function concurrent(call: () => Promise<unknown>, forMs: number): Promise<number> {
  const began = performance.now()
  let count = 0
  const work = async (): Promise<void> => {
    for (; performance.now() - began < forMs; count++) await call()
  }
  await Promise.all(Array.from({ length: BENCH_CONCURRENCY }, work))
  return perSecond(count, performance.now() - began)
}

async function streamed(portal: Portal, bytes: number, forMs: number): Promise<number> {
  const began = performance.now()
  let count = 0
  for await (const _ of portal.stream('greenroom-bench#items', bytes)) {
    count += 1
    if (performance.now() - began >= forMs) break
    if (count % 1_024 === 0) await sleep(0)
  }
  return perSecond(count, performance.now() - began)
}

function perSecond(count: number, ms: number): number {
  return Math.round((count * 1_000) / ms)
}

/** The round-trip time in milliseconds, rounded to a microsecond. */
export async function roundTrip(portal: Portal): Promise<number> {
  return Math.round((await portal.ping()) * 1_000) / 1_000
}
