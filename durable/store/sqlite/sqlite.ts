// The SQLite store.
import { type BulkStore, existsAlready } from '../format.ts'
import { refuseRequests } from '../inbox.ts'
import { lazyFields } from '../lazy-fields.ts'
import { recordedSql, SCHEMA, type StoreSchema } from '../migrations.ts'
import { SQLITE_MIGRATIONS } from './migrations.ts'
import { SqliteThread } from './thread.ts'

/** @throws StoreFailed */
export async function openSqlite(file: string, create: boolean = true): Promise<BulkStore & { [SCHEMA]: StoreSchema }> {
  const location = `sqlite:${file}`
  const thread = await SqliteThread.open(file, create)
  const { close: closeFields, ...fields } = lazyFields(location, async () => {
    const { SqliteFields } = await import('./fields.ts')
    return new SqliteFields(thread)
  })
  return {
    id: thread.storeId,
    location,
    [SCHEMA]: schemaIn(thread, location),
    load: (wanted) => thread.run('load', wanted),
    commit: (writes) => thread.run('commit', writes),
    hasSingleWriter: true,
    changeStamp: () => thread.run('changeStamp'),
    due: (kinds, until, after) => thread.run('due', kinds, until, after),
    failing: (kinds) => thread.run('failing', kinds),
    postpone: (timer) => thread.run('postpone', timer),
    swapTimers: (swaps, mustSync) => thread.run('swapTimers', swaps, mustSync),
    list: (prefix, after) => thread.run('list', prefix, after),
    purge: (before) => thread.run('purge', before),
    ...fields,
    eraseTimers: (paths) => thread.run('eraseTimers', paths),
    eraseResults: (paths, erased, cursor) => thread.run('eraseResults', paths, erased, cursor),
    kinds: () => thread.run('kinds'),
    timersOf: (path) => thread.run('timersOf', path),
    async *dump() {
      await using reader = await thread.another()
      await reader.run('beginDump')
      for (;;) {
        const page = await reader.run('dumpPage')
        if (page.length === 0) return
        yield page
      }
    },
    async restore(pages) {
      await using writer = await thread.another()
      await writer.run('beginRestore')
      for await (const page of pages) {
        refuseRequests(page)
        const clash = await writer.run('restorePage', page)
        if (clash !== undefined) throw existsAlready(clash, location)
      }
      await writer.run('endRestore')
    },
    async [Symbol.asyncDispose]() {
      // The last connection moves the log into the file, but only if no other is closing.
      await closeFields()
      await thread[Symbol.asyncDispose]()
    },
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
    [Symbol.asyncDispose]: () => thread[Symbol.asyncDispose](),
  }
}
