import { pathToFileURL } from 'node:url'
import { type ResourceLimits, Worker } from 'node:worker_threads'
import { passOutput } from './actor-output.ts'
import type { ChildMessage } from './boot-message.ts'
import { type Carrier, type CarrierEvents, failedCarrier } from './carrier.ts'
import { childEntry, childEnv } from './child-entry.ts'
import { watchHeap } from './heap-watch.ts'
import { type ActorLimits, LIMIT_SIGNALS, overLimit } from './limits.ts'
import { hasInputType, startupAdvice } from './node-options.ts'
import type { CarrierOptions } from './process-carrier.ts'
import { checkSpareFiles } from './spare-files.ts'
import { isError } from '../../node/errors/is-error.ts'

/** The `workerData` that marks an actor's thread. */
export interface ThreadData {
  readonly greenroomThread: true
}

/** Starts the thread of an actor; it waits for its first message. */
export function startThread(options: CarrierOptions, events: CarrierEvents): Carrier {
  let worker: Worker
  try {
    checkSpareFiles()
    worker = newWorker(options)
  } catch (error) {
    return failedCarrier('thread', explain(error), events)
  }
  return carrierOf(worker, options, events)
}

function newWorker({ name, stdio, limits }: CarrierOptions): Worker {
  const piped = stdio !== 'inherit'
  const workerData: ThreadData = { greenroomThread: true }
  const asText = hasInputType()
  return new Worker(asText ? importing(childEntry()) : childEntry(), {
    name,
    eval: asText,
    workerData,
    env: { ...process.env, ...childEnv() },
    stdout: piped,
    stderr: piped,
    resourceLimits: roomFor(limits),
  })
}

function carrierOf(worker: Worker, { name, stdio, onOutput, limits }: CarrierOptions, events: CarrierEvents): Carrier {
  let gone = false
  let passed = Promise.resolve()
  if (typeof stdio === 'function') stdio(worker.stdout, worker.stderr)
  else if (stdio !== 'inherit') passed = passOutput(name, stdio, worker.stdout, worker.stderr, onOutput)
  worker.on('message', (message) => events.onMessage(message as ChildMessage))
  /** Set if the thread ended for lack of memory. */
  let outOfMemory: string | undefined
  if (limits.memoryMb !== undefined)
    watchHeap(worker, limits.memoryMb * 2 ** 20, () => {
      outOfMemory = overLimit(limits, LIMIT_SIGNALS.memoryMb)
      void worker.terminate()
    })
  worker.on('error', (error: unknown) => {
    if ((error as { code?: unknown } | null)?.code !== 'ERR_WORKER_OUT_OF_MEMORY') events.onError(explain(error))
    else outOfMemory ??= "its thread reached Node's heap limit: use less memory, or raise --max-old-space-size"
  })
  worker.once('exit', (code) => {
    gone = true
    void passed.then(() => events.onExit(outOfMemory ?? `its thread exited with code ${code}`, code))
  })
  return {
    pid: process.pid,
    threadId: worker.threadId,
    noun: 'thread',
    get gone() {
      return gone
    },
    send: (message) => worker.postMessage(message),
    kill: () => {
      if (gone) return false
      void worker.terminate()
      return true
    },
  }
}

/** Raises Node's heap limit for a thread whose `memoryMb` is near or above it. */
function roomFor({ memoryMb }: ActorLimits): ResourceLimits {
  if (memoryMb === undefined) return {}
  const roomMb = Math.ceil(2 * memoryMb)
  const { heap_size_limit: usualBytes } = process.getBuiltinModule('node:v8').getHeapStatistics()
  return roomMb * 2 ** 20 > usualBytes ? { maxOldGenerationSizeMb: roomMb } : {}
}

/** Adds the cure to errors that come from what a thread shares with its process. */
function explain(cause: unknown): Error {
  const { code, syscall, message } = cause as NodeJS.ErrnoException
  if (syscall === 'uv_cwd')
    return new Error("the working directory was removed: call process.chdir() first, or use startMethod 'process'", {
      cause,
    })
  // Node puts the system's code, such as EMFILE, only into the message.
  if (code === 'ERR_WORKER_INIT_FAILED')
    return Object.assign(new Error(message, { cause }), { code: /\bE[A-Z]+$/.exec(message)?.[0] ?? code })
  if (String(code).endsWith('MODULE_NOT_FOUND')) return new Error(`${message}${startupAdvice()}`, { cause })
  return isError(cause) ? cause : new Error(String(cause))
}

/** Source text for a thread that runs `file`. */
function importing(file: string): string {
  return `process.argv[1] = ${JSON.stringify(file)}; import(${JSON.stringify(pathToFileURL(file).href)})`
}
