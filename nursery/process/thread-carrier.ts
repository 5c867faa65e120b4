import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { passOutput } from './actor-output.ts'
import type { ChildMessage } from './boot-message.ts'
import type { Carrier, CarrierEvents } from './carrier.ts'
import { childEntry } from './child-entry.ts'
import { LIMIT_SIGNALS, overLimit } from './limits.ts'
import { hasInputType, startupAdvice } from './node-options.ts'
import type { CarrierOptions } from './process-carrier.ts'
import { isError } from '../../node/errors/is-error.ts'

/** The `workerData` that marks an actor's thread. */
export interface ThreadData {
  readonly greenroomThread: true
}

/** Starts the thread of an actor; it waits for its first message. */
export function startThread({ name, stdio, limits }: CarrierOptions, first: CarrierEvents): Carrier {
  let events = first
  let gone = false
  const piped = stdio !== 'inherit'
  const workerData: ThreadData = { greenroomThread: true }
  const asText = hasInputType()
  const worker = new Worker(asText ? importing(childEntry()) : childEntry(), {
    name,
    eval: asText,
    workerData,
    stdout: piped,
    stderr: piped,
    resourceLimits: limits.memoryMb === undefined ? {} : { maxOldGenerationSizeMb: Math.ceil(limits.memoryMb) },
  })
  let passed = Promise.resolve()
  if (typeof stdio === 'function') stdio(worker.stdout, worker.stderr)
  else if (stdio !== 'inherit') passed = passOutput(name, stdio, worker.stdout, worker.stderr)
  worker.on('message', (message) => events.onMessage(message as ChildMessage))
  let overMemory = false
  worker.on('error', (error: unknown) => {
    overMemory = (error as { code?: unknown }).code === 'ERR_WORKER_OUT_OF_MEMORY'
    if (!overMemory) events.onError(explain(error))
  })
  worker.once('exit', (code) => {
    gone = true
    const over = overMemory ? overLimit(limits, LIMIT_SIGNALS.memoryMb) : undefined
    void passed.then(() => events.onExit(over ?? `its thread exited with code ${code}`, code))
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
    listen: (next) => {
      events = next
    },
  }
}

/** Adds the cure to errors that come from the working directory, which a thread shares with its process. */
function explain(cause: unknown): Error {
  const { code, syscall, message } = cause as NodeJS.ErrnoException
  if (syscall === 'uv_cwd')
    return new Error("the working directory was removed: call process.chdir() first, or use startMethod 'process'", {
      cause,
    })
  if (String(code).endsWith('MODULE_NOT_FOUND')) return new Error(`${message}${startupAdvice()}`, { cause })
  return isError(cause) ? cause : new Error(String(cause))
}

/** Source text for a thread that runs `file`. */
function importing(file: string): string {
  return `process.argv[1] = ${JSON.stringify(file)}; import(${JSON.stringify(pathToFileURL(file).href)})`
}
