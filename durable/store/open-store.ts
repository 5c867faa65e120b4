import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { dirname } from 'node:path'
import { areaLog, logProgress } from '../../node/actor/log.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { describeError, InvalidArgument } from '../../node/errors/errors.ts'
import { howToWrite } from '../../node/files/private-files.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { isPrivateMesh } from '../../nursery/runtime/runtime-options.ts'
import { entityStore } from './feature.ts'
import { pendingMigrations, SCHEMA, schemaOf, type StoreSchema } from './migrations.ts'
import { defaultStore, showStore } from './store-url.ts'
import { type Store, StoreFailed } from './store.ts'

export interface OpenStoreOptions {
  /** The URLs of modules from which `pg` is also resolved. */
  readonly from?: readonly string[]
  /** Whether to create a missing store; default true. Otherwise that is an error, and a read-only replica will do. */
  readonly create?: boolean
}

/**
 * How long a starting replica waits for a store that is down or locked. It then fails with `STORE_FAILED`.
 * @limit Internal
 */
const STORE_START_MS = 30_000
const STORE_RETRY_MS = 500

const METHODS = ['load', 'commit', 'due', 'failing', 'postpone', 'list', 'purge', Symbol.asyncDispose] as const

/**
 * Opens a store. All but a module's are `BulkStore`s.
 *
 * @param url as `readStoreUrl` returns it
 * @throws StoreFailed
 */
export async function openStore(url: string, options: OpenStoreOptions = {}): Promise<Store> {
  const store = await openByScheme(url, options)
  try {
    await refuseBreakingMigrations(schemaOf(store))
    return store
  } catch (error) {
    await store[Symbol.asyncDispose]()
    throw error
  }
}

/**
 * Opens the tables of a SQLite or PostgreSQL store, in order to migrate them. In PostgreSQL they need not exist.
 *
 * @throws StoreFailed
 */
export async function openSchema(url: string, { from = [], create = true }: OpenStoreOptions): Promise<StoreSchema> {
  if (!url.startsWith('sqlite:'))
    return await (await import('./postgres/schema.ts')).PostgresSchema.open(url, from, !create)
  const { openSqlite } = await import('./sqlite/sqlite.ts')
  return (await openSqlite(url.slice('sqlite:'.length), create))[SCHEMA]
}

async function refuseBreakingMigrations(schema: StoreSchema | undefined): Promise<void> {
  if (schema === undefined) return
  const breaking = (await pendingMigrations(schema)).find(({ isBreaking }) => isBreaking)
  if (breaking === undefined) return
  throw new StoreFailed(
    `the store ${schema.location} needs migration ${breaking.number}, after which older releases cannot use it: stop those, and run 'greenroom entities migrate'`,
  )
}

async function openByScheme(url: string, options: OpenStoreOptions): Promise<Store> {
  const { create = true } = options
  const rest = url.slice(url.indexOf(':') + 1)
  if (url.startsWith('memory:')) return (await import('./memory/memory.ts')).openMemory(rest, create)
  if (url.startsWith('sqlite:')) return await (await import('./sqlite/sqlite.ts')).openSqlite(rest, create)
  if (/^postgres(ql)?:/.test(url)) return await (await import('./postgres/postgres.ts')).openPostgres(url, options)
  if (url.startsWith('file:')) return await openModule(url)
  throw new StoreFailed(`${showStore(url)} is not a store that this version can open`)
}

/**
 * Opens the store of an actor's settings, or else the default of its named mesh.
 *
 * @throws InvalidArgument if the actor has no store
 * @throws StoreFailed
 */
export async function openActorStore(runtime: ActorRuntime, from: readonly string[]): Promise<Store> {
  const { store, storeError, memoryStore = '' } = settingsOf(runtime, entityStore)
  if (store !== undefined)
    return await openWithRetries(runtime, store === 'memory:' ? store + memoryStore : store, from)
  if (storeError !== undefined) throw new InvalidArgument(storeError)
  const { mesh, name } = runtime.options
  if (isPrivateMesh(mesh))
    throw new InvalidArgument(
      `'${name}' serves entities, which need a store: give run() or joinMesh() a 'store' such as 'sqlite:app.db' or 'memory:', or a 'mesh', or set GREENROOM_STORE`,
    )
  const url = defaultStore(mesh)
  const file = url.slice('sqlite:'.length)
  const isNew = !existsSync(file)
  await mkdir(dirname(file), { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    const cure = `${howToWrite(dirname(dirname(file)), error)}, or set GREENROOM_STORE`
    throw new StoreFailed(`the store ${url} cannot be created (${describeError(error)}): ${cure}`, { cause: error })
  })
  const opened = await openWithRetries(runtime, url, from)
  const message = `the entities of mesh '${mesh}' are stored in ${file}`
  if (isNew) logProgress('store', message)
  else areaLog('store').info(message)
  return opened
}

/** Retries while the store is down, because after a reboot a program often starts before its database. */
async function openWithRetries({ scope }: ActorRuntime, url: string, from: readonly string[]): Promise<Store> {
  const deadline = performance.now() + STORE_START_MS
  for (let attempt = 1; ; attempt++) {
    try {
      return await openStore(url, { from })
    } catch (error) {
      if (!(error instanceof StoreFailed && error.isTransient) || performance.now() > deadline) throw error
      if (attempt === 1) areaLog('store').warn(`waiting up to ${STORE_START_MS / 1_000} s, because ${error.message}`)
    }
    await pause(STORE_RETRY_MS, { scopes: [scope] })
  }
}

async function openModule(url: string): Promise<Store> {
  const module = `the store module ${showStore(url)}`
  let store: Partial<Store> | undefined
  try {
    const { default: open } = (await import(url)) as { default?: () => Promise<Store> }
    if (typeof open !== 'function')
      throw new StoreFailed(`${module} must export a function that opens a Store as its default`)
    store = await open()
  } catch (error) {
    if (error instanceof StoreFailed) throw error
    const why = describeError(error).replaceAll(url, showStore(url))
    throw new StoreFailed(`${module} failed (${why}): correct the module or its URL`, { cause: error })
  }
  const missing = METHODS.filter((name) => typeof store?.[name] !== 'function').map((name) => `${String(name)}()`)
  if (typeof store?.id !== 'string' || !/^[\w-]{1,64}$/.test(store.id))
    missing.push('an id of 1 to 64 letters, digits, - or _')
  if (typeof store?.location !== 'string') missing.push('a location')
  if (missing.length === 0) return store as Store
  // It may hold connections, which would keep the program running.
  await Promise.allSettled([Promise.try(() => store?.[Symbol.asyncDispose]?.())])
  throw new StoreFailed(`${module} did not return a Store: give it ${missing.join(', ')}`)
}
