// One connection to SQLite. `node:sqlite` blocks on syncs and locks, which could get a root declared dead, so it runs in a thread.
import { dirname, extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { describeError } from '../../../node/errors/errors.ts'
import { outsideScopes } from '../../../node/scopes/cancel-scope.ts'
import { threadEnvironment } from '../../../node/system/platform.ts'
import { findBootFile } from '../../../nursery/process/child-entry.ts'
import { ERASE_SLICE, PURGE_SLICE, STORE_FORMAT, STORE_PAGE, STORE_PAGE_BYTES, TIMER_PREFIX } from '../format.ts'
import { recordedSql } from '../migrations.ts'
import { StoreFailed } from '../store.ts'
import { DUE_BOUNDS } from '../timer-status.ts'
import type { SqliteDatabase, SqliteReply, SqliteSettings } from './database.ts'
import { SQLITE_MIGRATIONS } from './migrations.ts'

/** How long SQLite waits for another process's lock. The call is then repeated until its deadline. @limit Internal */
const SQLITE_LOCK_MS = 5_000
/** How long SQLite may take for one request. The call is then repeated until its deadline. @limit Internal */
const SQLITE_REPLY_MS = 30_000

const THREAD_CODE = `
const { url, settings } = require('node:worker_threads').workerData
import(url).then(({ serveDatabase }) => serveDatabase(settings))
`

export class SqliteThread implements AsyncDisposable {
  storeId = ''
  /** Names the store at the start of error messages. */
  readonly name: string
  readonly #file: string
  readonly #worker: Worker
  /** Replies come in the order of the requests. */
  readonly #waiting: PromiseWithResolvers<unknown>[] = []
  #ended: StoreFailed | undefined

  static async open(file: string, create: boolean): Promise<SqliteThread> {
    const extension = extname(import.meta.url)
    // In the bundle this code may be in any chunk, but every module also has a file of its own.
    const boot = extension === '.mjs' ? await findBootFile() : undefined
    const folder = boot === undefined ? import.meta.dirname : join(dirname(boot), 'durable', 'store', 'sqlite')
    const thread = new SqliteThread(pathToFileURL(join(folder, `database${extension}`)).href, file, create)
    try {
      thread.storeId = await thread.run('open')
      return thread
    } catch (error) {
      await thread[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(url: string, file: string, create: boolean) {
    this.#file = file
    this.name = `the store sqlite:${file}`
    const settings: SqliteSettings = {
      file,
      create,
      format: STORE_FORMAT,
      creation: recordedSql(SQLITE_MIGRATIONS, 'meta'),
      timerPrefix: TIMER_PREFIX,
      journalPageDue: DUE_BOUNDS.pages,
      pageRows: STORE_PAGE,
      pageBytes: STORE_PAGE_BYTES,
      purgeRows: PURGE_SLICE,
      eraseRows: ERASE_SLICE,
      lockMs: SQLITE_LOCK_MS,
    }
    // The program's options and variables would bring in its preloads.
    const options = { execArgv: [], env: threadEnvironment() }
    this.#worker = outsideScopes(
      () => new Worker(THREAD_CODE, { name: 'greenroom store', eval: true, workerData: { url, settings }, ...options }),
    )
    this.#worker.on('message', (reply: SqliteReply) => {
      const waiting = this.#waiting.shift()
      if ('value' in reply) waiting?.resolve(reply.value)
      else waiting?.reject(new StoreFailed(`${this.name} ${reply.failure}`, { isTransient: reply.isTransient }))
    })
    this.#worker.on('error', (error) => {
      const cure = "restart the program, and mark greenroom as 'external' if a bundler builds it"
      this.#ended = new StoreFailed(`${this.name} has lost its thread (${describeError(error)}): ${cure}`)
      for (const waiting of this.#waiting.splice(0)) waiting.reject(this.#ended)
    })
    // The timer of a request keeps the process running.
    this.#worker.unref()
  }

  /** Opens a further connection, as for a transaction that spans pages. */
  async another(): Promise<SqliteThread> {
    if (this.#ended !== undefined) throw this.#ended
    return await SqliteThread.open(this.#file, false)
  }

  async run<Method extends keyof SqliteDatabase>(
    method: Method,
    ...args: Parameters<SqliteDatabase[Method]>
  ): Promise<ReturnType<SqliteDatabase[Method]>> {
    if (this.#ended !== undefined) throw this.#ended
    this.#worker.postMessage([method, args], [])
    const reply = Promise.withResolvers<unknown>()
    this.#waiting.push(reply)
    const timer = setTimeout(() => {
      const message = `${this.name} has not answered for ${SQLITE_REPLY_MS / 1_000} s: check its disk`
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
    this.#ended ??= new StoreFailed(`${this.name} is closed`)
    const [{ status }] = await Promise.allSettled([closing])
    // A thread that is stuck on its disk cannot be stopped.
    if (status === 'fulfilled') await this.#worker.terminate()
  }
}
