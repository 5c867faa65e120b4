import { writeFile } from 'node:fs/promises'
import type { Session } from 'node:inspector/promises'

/** A request to a process's instrumentation. Both processes of a pair support it. */
export type Question =
  | 'allocated'
  | 'cpu'
  | 'heap'
  | 'memory'
  | 'pid'
  | 'startProfile'
  | { readonly profileInto: string }

/** Microseconds between two samples of a profile. */
const SAMPLING_US = 200

let session: Session | undefined

/**
 * Returns this process's `pid`, CPU time in microseconds (`cpu`), total heap allocation in bytes (`allocated`), bytes of heap
 * and buffers after a full collection (`heap`) or resident bytes (`memory`). The other requests start and save a CPU
 * profile.
 */
export async function answer(question: Question): Promise<number> {
  if (question === 'allocated') return process.getBuiltinModule('node:v8').getHeapStatistics().total_allocated_bytes
  if (question === 'cpu') return cpuTime()
  if (question === 'heap') return liveHeap()
  if (question === 'memory') return process.memoryUsage.rss()
  if (question === 'pid') return process.pid
  if (question === 'startProfile') return await startProfile()
  return await stopProfile(question.profileInto)
}

function cpuTime(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

function liveHeap(): number {
  process.getBuiltinModule('node:v8').setFlagsFromString('--expose-gc')
  const collect = process.getBuiltinModule('node:vm').runInNewContext('gc') as () => void
  collect()
  // The second collection waits until the first has freed its buffers.
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

async function startProfile(): Promise<number> {
  // Imported lazily, so that the inspector does not inflate memory measurements.
  const inspector = await import('node:inspector/promises')
  session = new inspector.Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.setSamplingInterval', { interval: SAMPLING_US })
  await session.post('Profiler.start')
  return 0
}

async function stopProfile(file: string): Promise<number> {
  if (session === undefined) throw new Error('there is no profile to stop')
  const { profile } = await session.post('Profiler.stop')
  session.disconnect()
  session = undefined
  await writeFile(file, JSON.stringify(profile))
  return 0
}
