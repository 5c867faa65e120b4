// How the tables of a built-in store change. docs/internals/store-format.md has the rules.
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import type { StoredInbox } from './inbox.ts'
import type { FieldLayout } from './store-queries.ts'
import type { Store } from './store.ts'

/** One change of a store's tables. Once it is released, it never changes. */
export interface Migration {
  /** Counts from 1, which creates the store. */
  readonly number: number
  /**
   * A compatible migration is applied by the first replica that may. Replicas must work with it and without it. A breaking
   * one is applied only by the command, and raises the store's format, so that older replicas refuse the store.
   */
  readonly isBreaking: boolean
  readonly summary: string
  readonly sql: string
}

/** The tables of one store, which may not exist yet. */
export interface StoreSchema extends AsyncDisposable {
  readonly location: string
  /** The name of PostgreSQL's schema, quoted for SQL. */
  readonly name?: string
  /** All migrations that this build knows, in order. */
  readonly migrations: readonly Migration[]
  /** Whether the URL names a schema, but the store in the default schema is used in its place. */
  readonly isFallback: boolean
  /** Whether it is in PostgreSQL's schema `public`. */
  readonly isPublic: boolean
  /** The number of the store's last migration; 0 if there is no store. A later build may have applied it. */
  applied(): Promise<number>
  /** Applies the next migrations in one transaction. It rejects if another process was first. */
  apply(pending: readonly Migration[]): Promise<void>
  /** The SQL of `apply`, for an administrator to run. */
  script(pending: readonly Migration[]): Promise<string>
  /** The statements for a kind's missing view and indexes. SQLite has no roles that could lack the right to run them. */
  layoutScript?(layout: FieldLayout): Promise<string[]>
  /** When each mesh last used the store, by name, in milliseconds since 1970. It needs migration 2. */
  meshes(): Promise<Readonly<Record<string, number>>>
  recordMesh(name: string, time: number): Promise<void>
  /** How the server is replicated. SQLite has no standbys. */
  standby?(): Promise<EntityStats['standby']>
  /** Names a transaction that has held PostgreSQL's vacuum up for long. */
  vacuumWarning?(): Promise<string | undefined>
  /** What applications' transactions have inserted. Only PostgreSQL lets them. */
  inbox?(storeId: string): Promise<StoredInbox>
  /** Takes the functions that run with their owner's rights away from PUBLIC. Returns a warning if it may not. */
  closeFunctions?(): Promise<string[]>
}

/** The key under which a SQLite or PostgreSQL store has its schema. A user's store cannot have it by accident. */
export const SCHEMA: unique symbol = Symbol('schema')

export function schemaOf(store: Store): StoreSchema | undefined {
  return (store as { readonly [SCHEMA]?: StoreSchema })[SCHEMA]
}

export async function pendingMigrations(schema: StoreSchema): Promise<readonly Migration[]> {
  return schema.migrations.slice(await schema.applied())
}

/** Applies what is pending, and returns it. Returns nothing if another process was first. @throws StoreFailed */
export async function migrate(schema: StoreSchema): Promise<readonly Migration[]> {
  const pending = await pendingMigrations(schema)
  if (pending.length === 0) return []
  try {
    await schema.apply(pending)
    return pending
  } catch (error) {
    if ((await pendingMigrations(schema)).length > 0) throw error
    return []
  }
}

/** The SQL of migrations, each with the update of the meta row that records it. @param meta the table's name */
export function recordedSql(migrations: readonly Migration[], meta: string): string {
  const parts = migrations.map(({ number, isBreaking, summary, sql }) => {
    const heading = `-- Migration ${number}: ${summary}`
    // The first one has no column for its number.
    if (number === 1) return `${heading}\n${sql.trim()}`
    const format = isBreaking ? ', format = format + 1' : ''
    return `${heading}\n${sql.trim()}\nupdate ${meta} set migration = ${number}${format};`
  })
  return parts.join('\n\n')
}
