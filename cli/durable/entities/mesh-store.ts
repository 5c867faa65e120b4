// Checks that this machine's default SQLite file is the store that the replicas use. A laptop that has only joined has none.
import { existsSync } from 'node:fs'
import { openMeshView } from '../../kit/mesh/mesh-view.ts'
import { showName, visible } from '../../kit/output/text.ts'
import { isInvited } from '../../../discovery/admission/membership.ts'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { readVitals } from '../../../observe.ts'
import { readEnv } from '../../../node/input/environment.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { askAll, askWithin, reasonOf } from '../../../nursery/inspect/ask-all.ts'
import { defaultStore } from '../../../durable/store/store-url.ts'
import { StoreFailed } from '../../../durable/store/store.ts'
import { entityReplicas } from '../store-faults.ts'
import { storeReport } from '../store-report.ts'

/**
 * How long `greenroom entities` waits for the mesh to name its store, and how many replicas it asks.
 * @limit Internal, with MAX_ASKED_FOR_STORE
 */
const MESH_STORE_MS = 5_000
const MAX_ASKED_FOR_STORE = 16

/** A store that running replicas use. */
interface MeshStore {
  /** Without a password. */
  readonly location: string
  /** The root of one of those replicas. */
  readonly host: string
}

/**
 * Checks that a command may use this machine's file for a mesh. It never opens a store that a replica names, because the
 * user's password would go to a server of that replica's choice.
 *
 * @returns a warning, if the file exists although the replicas use another store
 * @throws StoreFailed if there is no file, and the entities are elsewhere
 */
export async function checkOwnFile(mesh: string, create: boolean): Promise<string | undefined> {
  const url = defaultStore(mesh)
  const exists = existsSync(url.slice('sqlite:'.length))
  const isAlone = !(await knowsOtherMachines(mesh))
  if (exists && isAlone) return undefined
  const { stores, whyNone } = await findStores(mesh)
  if (exists) {
    const isUnused = stores.length > 0 && stores.every(({ location }) => location !== url)
    return isUnused ? `this is a file of this machine, but ${describeStores(mesh, stores)}` : undefined
  }
  if (stores.length > 0) throw new StoreFailed(describeStores(mesh, stores))
  if (create || isAlone) return undefined
  throw new StoreFailed(
    `this machine has no store of mesh '${mesh}', and ${whyNone}: name it with --store or GREENROOM_STORE, or run this command on a machine with a replica`,
  )
}

async function knowsOtherMachines(mesh: string): Promise<boolean> {
  const paths = meshPaths(mesh)
  if (existsSync(paths.addresses) || existsSync(paths.guest)) return true
  return Boolean(readEnv('GREENROOM_JOIN')) || (await isInvited(paths))
}

async function findStores(mesh: string): Promise<{ stores: MeshStore[]; whyNone: string }> {
  try {
    const stores = await askWithin(MESH_STORE_MS, async () => await askReplicas(mesh))
    return { stores, whyNone: 'no running actor names one' }
  } catch (error) {
    currentScope().throwIfCancelled()
    // The command also works while the mesh does not run.
    return { stores: [], whyNone: `cannot ask for it (${reasonOf(error).split('\n')[0]})` }
  }
}

async function askReplicas(mesh: string): Promise<MeshStore[]> {
  await using meshView = await openMeshView(mesh)
  const actors = meshView.members()
  const answers = await askAll(
    entityReplicas(actors).slice(0, MAX_ASKED_FOR_STORE),
    async (replica) => storeReport(await readVitals(meshView.portal(replica), { brief: true })).store,
    MESH_STORE_MS / 2,
  )
  const stores = new Map<string, MeshStore>()
  for (const { actor, value: location } of answers) {
    if (location === undefined || stores.has(location)) continue
    const host = showName(actors.find(({ id }) => id === actor.root) ?? actor)
    stores.set(location, { location, host })
  }
  return [...stores.values()]
}

function describeStores(mesh: string, stores: readonly MeshStore[]): string {
  return `mesh '${mesh}' keeps its entities in ${stores.map(describeStore).join('; and in ')}`
}

function describeStore({ location, host }: MeshStore): string {
  const shown = visible(location)
  if (isPostgres(location))
    return `${shown}: give that URL as --store or GREENROOM_STORE, and its password as PGPASSWORD; add the sslmode that the replicas use`
  if (location.startsWith('sqlite:')) return `${shown} on ${host}: run this command there, with that --store`
  return `${shown} on ${host}, which this command cannot open: 'greenroom watch' shows the kinds`
}

function isPostgres(location: string): boolean {
  return /^postgres(ql)?:/.test(location)
}
