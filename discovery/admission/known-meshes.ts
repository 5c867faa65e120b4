import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { isRunning, runtimeDirectory, userDirectory } from '../../node/system/platform.ts'
import { isFounder, readMembership, storedGuestInvitation } from './membership.ts'
import { isMeshName, type MeshPaths, meshPaths, meshStateDirectory } from './mesh-paths.ts'
import { readEntry, rendezvousLimits } from '../rendezvous/rendezvous-entry.ts'

const MAX_KNOWN_MESHES = 1_000

/** A mesh that this user's programs on this machine can be in. */
export interface KnownMesh {
  readonly name: string
  /** Whether this machine has joined it by an invitation. */
  readonly joined: boolean
  /** True if this machine has saved the mesh without an invitation: it founded it, or was given its secret. */
  readonly founded?: boolean
  /** True if this machine has joined it as a guest. */
  readonly guest?: boolean
  /** How many programs of it run on this machine. */
  readonly programs: number
}

/**
 * Lists the meshes that this user has founded, joined or is running on this machine, sorted by name; at most 1,000. It
 * only reads local files.
 *
 * @example
 * ```ts
 * for (const { name, programs } of await knownMeshes()) console.log(`${name}: ${programs} programs here`)
 * ```
 */
export async function knownMeshes(): Promise<KnownMesh[]> {
  const saved = (await namesIn(meshStateDirectory()))
    .filter((file) => /\.(json|member|guest)$/.test(file) && !file.endsWith('.ledger.json'))
    .map((file) => file.slice(0, file.lastIndexOf('.')))
  const names = new Set([...saved, ...(await namesIn(userDirectory(runtimeDirectory())))])
  const meshes: KnownMesh[] = []
  for (const name of [...names].filter(isMeshName).toSorted().slice(0, MAX_KNOWN_MESHES)) {
    const paths = meshPaths(name)
    // A damaged file is reported when the mesh is opened.
    const membership = await readMembership(paths).catch(() => undefined)
    const founded = membership !== undefined && isFounder(membership)
    const guest = (await storedGuestInvitation(paths).catch(() => undefined)) === undefined ? {} : { guest: true }
    meshes.push({
      name,
      joined: saved.includes(name) && !founded,
      founded,
      ...guest,
      programs: await countPrograms(paths),
    })
  }
  return meshes
}

async function countPrograms({ runtime, running }: MeshPaths): Promise<number> {
  const alive = new Set<string>()
  for (const roots of [join(runtime, 'roots'), join(running, 'roots')]) {
    const files = (await namesIn(roots)).filter((file) => file.endsWith('.json') && !alive.has(file))
    for (const file of files.slice(0, rendezvousLimits.entries))
      if (await isAlive(join(roots, file), file)) alive.add(file)
  }
  return alive.size
}

async function isAlive(path: string, file: string): Promise<boolean> {
  try {
    if ((await stat(path)).size > rendezvousLimits.entryBytes) return false
    const entry = readEntry(await readFile(path, 'utf8'), file.slice(0, -'.json'.length))
    return entry !== undefined && isRunning(entry.pid, entry.startedAt)
  } catch {
    return false
  }
}

/** The names in a directory; none if it is missing or unreadable. */
async function namesIn(directory: string): Promise<string[]> {
  return await readdir(directory).catch(() => [])
}
