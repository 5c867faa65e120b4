// The SQLite store. `node:sqlite` blocks on syncs and locks, which could get a root declared dead, so it runs in a thread.
import { dirname, extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { describeError } from '../../node/errors/errors.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { threadEnvironment } from '../../node/system/platform.ts'
import { findBootFile } from '../../nursery/process/child-entry.ts'
import {
  type BulkStore,
  existsAlready,
  PURGE_SLICE,
  STORE_FORMAT,
  STORE_PAGE,
  STORE_PAGE_BYTES,
  TIMER_PREFIX,
} from './format.ts'
import { recordedSql, SCHEMA, type StoreSchema } from './migrations.ts'
import type { SqliteDatabase, SqliteReply, SqliteSettings } from './sqlite-database.ts'
import { SQLITE_MIGRATIONS } from './sqlite-migrations.ts'
import { StoreFailed } from './store.ts'

/** How long SQLite waits for another process's lock. The call is then repeated until its deadline. @limit Entities */
export const SQLITE_LOCK_MS = 5_000
/** How long SQLite may take for one request. The call is then repeated until its deadline. @limit Entities */
export const SQLITE_REPLY_MS = 30_000

const THREAD_CODE = `
const { url, settings } = require('node:worker_threads').workerData
import(url).then(({ serveDatabase }) => serveDatabase(settings))
`

/** @throws StoreFailed */
export async function openSqlite(file: string, create: boolean = true): Promise<BulkStore & { [SCHEMA]: StoreSchema }> {
  const location = `sqlite:${file}`
  const thread = await SqliteThread.open(file, create)
  // A transaction that spans pages needs a connection of its own.
  const another = async (): Promise<SqliteThread> => {
    thread.checkOpen()
    return await SqliteThread.open(file, false)
  }
  return {
    id: thread.storeId,
    location,
    [SCHEMA]: schemaIn(thread, location),
    load: (wanted) => thread.run('load', wanted),
    commit: (writes) => thread.run('commit', writes),
    changeStamp: () => thread.run('changeStamp'),
    due: (kinds, until, after) => thread.run('due', kinds, until, after),
    failing: (kinds) => thread.run('failing', kinds),
    postpone: (timer) => thread.run('postpone', timer),
    swapTimers: (swaps, mustSync) => thread.run('swapTimers', swaps, mustSync),
    list: (prefix, after) => thread.run('list', prefix, after),
    purge: (before) => thread.run('purge', before),
    kinds: () => thread.run('kinds'),
    timersOf: (path) => thread.run('timersOf', path),
    async *dump() {
      const reader = await another()
      try {
        await reader.run('beginDump')
        for (;;) {
          const page = await reader.run('dumpPage')
          if (page.length === 0) return
          yield page
        }
      } finally {
        await reader[Symbol.asyncDispose]()
      }
    },
    async restore(pages) {
      const writer = await another()
      try {
        await writer.run('beginRestore')
        for await (const page of pages) {
          const clash = await writer.run('restorePage', page)
          if (clash !== undefined) throw existsAlready(clash, location)
        }
        await writer.run('endRestore')
      } finally {
        await writer[Symbol.asyncDispose]()
      }
    },
    [Symbol.asyncDispose]: () => thread[Symbol.asyncDispose](),
  }
}

function schemaIn(thread: SqliteThread, location: string): StoreSchema {
  return {
    location,
    migrations: SQLITE_MIGRATIONS,
    isFallback: false,
    isPublic: false,
    applied: () => thread.run('applied'),
    apply: (pending) => thread.run('migrate', pending[0]!.number - 1, recordedSql(pending, 'meta')),
    script: async (pending) => `begin immediate;\n${recordedSql(pending, 'meta')}\ncommit;`,
    meshes: () => thread.run('meshes'),
    recordMesh: (name, time) => thread.run('recordMesh', name, time),
    connectionWarnings: () => [],
    [Symbol.asyncDispose]: () => thread[Symbol.asyncDispose](),
  }
}

class SqliteThread implements AsyncDisposable {
  storeId = ''
  readonly #name: string
  readonly #worker: Worker
  /** Replies come in the order of the requests. */
  readonly #waiting: PromiseWithResolvers<unknown>[] = []
  #ended: StoreFailed | undefined

  static async open(file: string, create: boolean): Promise<SqliteThread> {
    const extension = extname(import.meta.url)
    // In the bundle this code may be in any chunk, but every module also has a file of its own.
    const boot = extension === '.mjs' ? await findBootFile() : undefined
    const folder = boot === undefined ? import.meta.dirname : join(dirname(boot), 'durable', 'store')
    const thread = new SqliteThread(pathToFileURL(join(folder, `sqlite-database${extension}`)).href, file, create)
    try {
      thread.storeId = await thread.run('open')
      return thread
    } catch (error) {
      await thread[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(url: string, file: string, create: boolean) {
    this.#name = `the store sqlite:${file}`
    const settings: SqliteSettings = {
      file,
      create,
      format: STORE_FORMAT,
      creation: recordedSql(SQLITE_MIGRATIONS, 'meta'),
      timerPrefix: TIMER_PREFIX,
      pageRows: STORE_PAGE,
      pageBytes: STORE_PAGE_BYTES,
      purgeRows: PURGE_SLICE,
      lockMs: SQLITE_LOCK_MS,
    }
    // The program's options and variables would bring in its preloads. Node 22 warns that SQLite is experimental.
    const options = { execArgv: ['--disable-warning=ExperimentalWarning'], env: threadEnvironment() }
    this.#worker = outsideScopes(
      () => new Worker(THREAD_CODE, { name: 'greenroom store', eval: true, workerData: { url, settings }, ...options }),
    )
    this.#worker.on('message', (reply: SqliteReply) => {
      const waiting = this.#waiting.shift()
      if ('value' in reply) waiting?.resolve(reply.value)
      else waiting?.reject(new StoreFailed(`${this.#name} ${reply.failure}`, { isTransient: reply.isTransient }))
    })
    this.#worker.on('error', (error) => {
      const cure = "restart the program, and mark greenroom as 'external' if a bundler builds it"
      this.#ended = new StoreFailed(`${this.#name} has lost its thread (${describeError(error)}): ${cure}`)
      for (const waiting of this.#waiting.splice(0)) waiting.reject(this.#ended)
    })
    // The timer of a request keeps the process running.
    this.#worker.unref()
  }

  checkOpen(): void {
    if (this.#ended !== undefined) throw this.#ended
  }

  async run<Method extends keyof SqliteDatabase>(
    method: Method,
    ...args: Parameters<SqliteDatabase[Method]>
  ): Promise<ReturnType<SqliteDatabase[Method]>> {
    this.checkOpen()
    this.#worker.postMessage([method, args], [])
    const reply = Promise.withResolvers<unknown>()
    this.#waiting.push(reply)
    const timer = setTimeout(() => {
      const message = `${this.#name} has not answered for ${SQLITE_REPLY_MS / 1_000} s: check its disk`
      reply.reject(new StoreFailed(message, { isTransient: true }))
    }, SQLITE_REPLY_MS)
    try {
      return (await reply.promise) as ReturnType<SqliteDatabase[Method]>
    } finally {
      clearTimeout(timer)
    }
  }

  /** Waits for the earlier requests. An open transaction rolls back. */
  async [Symbol.asyncDispose](): Promise<void> {
    const closing = this.run('close')
    this.#ended ??= new StoreFailed(`${this.#name} is closed`)
    const [{ status }] = await Promise.allSettled([closing])
    // A thread that is stuck on its disk cannot be stopped.
    if (status === 'fulfilled') await this.#worker.terminate()
  }
}
