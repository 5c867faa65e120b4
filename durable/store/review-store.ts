// What a replica checks of its store when it starts, and now and then afterwards.
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { migrate, pendingMigrations, type StoreSchema } from './migrations.ts'
import { StoreFailed } from './store.ts'

const HOUR_MS = 60 * 60 * 1_000
/** A mesh counts as a user of a store for this long after one of its replicas last ran. @limit Internal */
const MESH_MEMORY_MS = 7 * 24 * HOUR_MS
/** The migration that brings the list of meshes. */
const MESHES_SINCE = 2

/**
 * Applies compatible migrations, closes the store's functions, and records that a mesh uses the store. Returns warnings, each with its cure.
 *
 * @param mesh undefined for a private mesh, which has another name in each run
 * @throws StoreFailed
 */
export async function reviewStore(schema: StoreSchema, mesh: string | undefined): Promise<string[]> {
  const ofMigrations = await tryMigrations(schema)
  const ofFunctions = (await schema.closeFunctions?.()) ?? []
  const others = await otherMeshes(schema, mesh)
  if (mesh !== undefined) await recordUse(schema, mesh)
  const ofMeshes = others.length === 0 ? [] : [describeSharing(schema, others)]
  return [...placeWarnings(schema), ...ofMigrations, ...ofFunctions, ...ofMeshes]
}

/** What is wrong with the schema that the store is in. */
export function placeWarnings({ isFallback, isPublic, location }: StoreSchema): string[] {
  if (isPublic)
    return [
      `the store ${location} is in the schema public, which hosted databases such as Supabase open to the web: ` +
        "stop the replicas, run 'greenroom entities export', remove 'schema' from the URL, 'import' the file, and drop the old tables",
    ]
  if (!isFallback) return []
  return [
    `the schema of ${location} has no store, so the one in the schema greenroom is used: ` +
      "remove 'schema' from the URL, or begin an empty store there with 'greenroom entities migrate --create'",
  ]
}

/** A URL with a schema asks for a store of its own, so it must not fall back to that of another mesh. @throws StoreFailed */
export async function refuseForeignFallback(schema: StoreSchema, mesh: string | undefined): Promise<void> {
  if (!schema.isFallback || mesh === undefined) return
  const meshes = await meshesOf(schema)
  const others = await otherMeshes(schema, mesh)
  if (Object.hasOwn(meshes, mesh) || others.length === 0) return
  throw new StoreFailed(
    `the schema of ${schema.location} has no store, and the one in the schema greenroom is used by ${showMeshes(others)}: ` +
      "begin an empty store with 'greenroom entities migrate --create', or remove 'schema' from the URL to share that one",
  )
}

/** A replica works without a compatible migration, so a failure is only a warning. */
async function tryMigrations(schema: StoreSchema): Promise<string[]> {
  try {
    for (const { number, summary } of await migrate(schema))
      areaLog('store').info(`the store ${schema.location} has got migration ${number}, which ${summary}`)
    return []
  } catch (error) {
    const [next] = await pendingMigrations(schema)
    if (next === undefined) return []
    const why = describeError((error as Error).cause ?? error)
    return [
      `the store ${schema.location} lacks migration ${next.number}, which ${next.summary} (${why}): ` +
        "have the owner of its tables apply the SQL that 'greenroom entities migrate --sql' prints",
    ]
  }
}

async function meshesOf(schema: StoreSchema): Promise<Readonly<Record<string, number>>> {
  return (await schema.applied()) < MESHES_SINCE ? {} : await schema.meshes()
}

async function otherMeshes(schema: StoreSchema, mesh: string | undefined): Promise<string[]> {
  const isRecent = (time: number): boolean => Math.abs(Date.now() - time) < MESH_MEMORY_MS
  const uses = Object.entries(await meshesOf(schema))
  return uses.filter(([name, time]) => name !== mesh && isRecent(time)).map(([name]) => name)
}

/** Writes once an hour for the whole mesh. */
async function recordUse(schema: StoreSchema, mesh: string): Promise<void> {
  if ((await schema.applied()) < MESHES_SINCE) return
  const last = new Map(Object.entries(await schema.meshes())).get(mesh) ?? 0
  if (Math.abs(Date.now() - last) > HOUR_MS) await schema.recordMesh(mesh, Date.now())
}

function describeSharing({ location }: StoreSchema, others: readonly string[]): string {
  return (
    `the store ${location} was also used by ${showMeshes(others)} in the last 7 days, and meshes with one store change each other's entities: ` +
    "give each its own file, database or '?schema='. After a rename or a restore, this warning ends by itself"
  )
}

function showMeshes(names: readonly string[]): string {
  return `the ${names.length === 1 ? 'mesh' : 'meshes'} ${names.map((name) => `'${name}'`).join(', ')}`
}
