import type { Session } from 'node:inspector'
import { isMainThread, type Worker } from 'node:worker_threads'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { LIMIT_CHECK_MS } from './limits.ts'

// Node's `resourceLimits` cannot serve as an actor's limit: --max-old-space-size overrides it, and one allocation far
// past it aborts the whole process.

/** After a forced collection, the thread runs this many times as long before the next, unless its heap doubles. */
const REST_FACTOR = 4
/** V8 lets a heap grow to this many times its live size before it collects. */
const GARBAGE_FACTOR = 4

/** Calls `onExceeded` once if the thread's live objects exceed `maxBytes`. The watch ends with the thread. */
export function watchHeap(worker: Worker, maxBytes: number, onExceeded: () => void): void {
  const exited = new AbortController()
  let restUntil = 0
  const isOver = async (): Promise<boolean> => {
    const { used_heap_size: used } = await worker.getHeapStatistics()
    const began = performance.now()
    if (used <= (began < restUntil ? 2 * maxBytes : maxBytes)) return false
    const live = await liveHeapBytes(worker.threadId, exited.signal).catch((error: unknown) => {
      areaLog('nursery').debug(`a thread's garbage cannot be collected: ${describeError(error)}`)
      return used / GARBAGE_FACTOR
    })
    restUntil = performance.now() + REST_FACTOR * (performance.now() - began)
    return live > maxBytes
  }
  const check = async (): Promise<void> => {
    // Node rejects the question while the thread starts or stops.
    const over = await isOver().catch(() => false)
    if (exited.signal.aborted) return
    if (over) onExceeded()
    else timer.refresh()
  }
  const timer = setTimeout(() => void check(), LIMIT_CHECK_MS).unref()
  worker.once('exit', () => {
    clearTimeout(timer)
    exited.abort()
  })
}

/**
 * Collects a thread's garbage and returns the size of what is left. Only the inspector can make a busy thread do that.
 * It opens no port.
 *
 * @throws Error if the thread has exited, or Node has no inspector or forbids it
 */
async function liveHeapBytes(threadId: number, exited: AbortSignal): Promise<number> {
  exited.throwIfAborted()
  const session = new (process.getBuiltinModule('node:inspector').Session)()
  // Only the main thread's inspector knows the other threads.
  if (isMainThread) session.connect()
  else session.connectToMainThread()
  const { promise, resolve, reject } = Promise.withResolvers<number>()
  const onExit = (): void => reject(exited.reason)
  exited.addEventListener('abort', onExit)
  try {
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      if (workerInfo.title.startsWith(`[worker ${threadId}]`)) collectAndMeasure(session, sessionId)
    })
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      const { result, error } = JSON.parse(params.message) as { result?: { usedSize?: number }; error?: Error }
      if (error !== undefined) reject(new Error(error.message))
      else if (result?.usedSize !== undefined) resolve(result.usedSize)
    })
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false }, (error) => {
      if (error !== null) reject(error)
    })
    return await promise
  } finally {
    exited.removeEventListener('abort', onExit)
    session.disconnect()
  }
}

/** Ending a heap profile collects at once, whereas `HeapProfiler.collectGarbage` waits for the thread's event loop. */
function collectAndMeasure(session: Session, sessionId: string): void {
  for (const [id, method] of [
    'HeapProfiler.startSampling',
    'HeapProfiler.stopSampling',
    'Runtime.getHeapUsage',
  ].entries())
    session.post('NodeWorker.sendMessageToWorker', { sessionId, message: JSON.stringify({ id, method }) })
}
