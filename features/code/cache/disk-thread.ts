// Runs a `Disk` in a thread. Its blocking calls are several times faster than asynchronous ones, and a slow disk cannot
// make the root miss a probe.
import { dirname, extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parentPort, Worker } from 'node:worker_threads'
import { visible } from '../../../node/actor/safe-text.ts'
import { describeError, GreenroomError } from '../../../node/errors/errors.ts'
import { isDiskFull } from '../../../node/files/private-files.ts'
import { outsideScopes } from '../../../node/scopes/cancel-scope.ts'
import { threadEnvironment } from '../../../node/system/platform.ts'
import { childEntry } from '../../../nursery/process/child-entry.ts'
import { Disk } from './disk.ts'
import type { StorePlace } from './trees.ts'

type Reply = { readonly value: unknown } | { readonly code: string; readonly message: string }

const THREAD_CODE = `
const { url, place } = require('node:worker_threads').workerData
import(url).then(({ serveDisk }) => serveDisk(place))
`

export class DiskThread {
  readonly #worker: Worker
  /** By the number of the request. */
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()
  #requests = 0
  #ended: GreenroomError | undefined

  constructor(place: StorePlace) {
    const entry = childEntry()
    const library = extname(entry) === '.mjs' ? dirname(entry) : join(entry, '..', '..', '..')
    const url = pathToFileURL(join(library, 'features', 'code', 'cache', `disk-thread${extname(entry)}`)).href
    // The options and variables would bring in the program's preloads.
    const options = { eval: true, workerData: { url, place }, execArgv: [], env: threadEnvironment() }
    this.#worker = outsideScopes(() => new Worker(THREAD_CODE, { name: 'greenroom code store', ...options }))
    this.#worker.on('message', ([request, reply]: [number, Reply]) => {
      const waiting = this.#waiting.get(request)
      this.#waiting.delete(request)
      if (this.#waiting.size === 0 && this.#ended === undefined) this.#worker.unref()
      if ('value' in reply) waiting?.resolve(reply.value)
      else waiting?.reject(new GreenroomError(reply.code, reply.message))
    })
    this.#worker.on('error', (error) => this.#end(`has failed (${describeError(error)}): restart its root`))
  }

  async run<Method extends keyof Disk>(
    method: Method,
    ...args: Parameters<Disk[Method]>
  ): Promise<Awaited<ReturnType<Disk[Method]>>> {
    if (this.#ended !== undefined) throw this.#ended
    const request = ++this.#requests
    this.#worker.postMessage([request, method, args], [])
    this.#worker.ref()
    const { promise } = this.#waiting.getOrInsert(request, Promise.withResolvers())
    return (await promise) as Awaited<ReturnType<Disk[Method]>>
  }

  /** Stops at once. The store survives that as it does a kill. */
  async close(): Promise<void> {
    this.#end('is closed, because its root is stopping')
    await this.#worker.terminate()
  }

  #end(why: string): void {
    this.#ended ??= new GreenroomError('CODE_STORE_UNUSABLE', `the code cache ${why}`)
    for (const waiting of this.#waiting.values()) waiting.reject(this.#ended)
  }
}

/** The thread's side. @public */
export function serveDisk(place: StorePlace): void {
  const disk = new Disk(place)
  parentPort!.on('message', ([request, method, args]: [number, keyof Disk, unknown[]]) => {
    const reply = (answer: Reply): void => parentPort!.postMessage([request, answer], [])
    Promise.try((): unknown => Reflect.apply(disk[method], disk, args)).then(
      (value) => reply({ value }),
      (error: unknown) => reply(explain(error, place.folder)),
    )
  })
}

function explain(error: unknown, folder: string): Reply {
  if (error instanceof GreenroomError) return { code: error.code, message: error.message }
  if (isDiskFull(error))
    return { code: 'CODE_STORE_FULL', message: `the disk of ${folder} is full: free some space on it` }
  const message = `the code cache cannot be used (${describeError(error)}): check ${folder}, and restart its root`
  return { code: 'CODE_STORE_UNUSABLE', message: visible(message) }
}
