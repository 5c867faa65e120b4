import { existsSync } from 'node:fs'
import { realpath, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { knownMeshes } from '../../discovery/admission/known-meshes.ts'
import { forgetMembership } from '../../discovery/admission/membership.ts'
import { type MeshPaths, meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { openRendezvousFolder } from '../../discovery/rendezvous/rendezvous-directory.ts'
import { type Entry, Rendezvous } from '../../discovery/rendezvous/rendezvous.ts'
import { rendezvousFolders } from '../../discovery/admission/stored-mesh.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { LockHolder } from '../../node/files/process-lock.ts'
import { isRunning } from '../../node/system/platform.ts'
import { bundleLoader } from '../../nursery/process/child-entry.ts'
import { readProcess } from './read-process.ts'
import { endResidentRoot, residentRootIn } from './resident-root-lock.ts'

/** Milliseconds to wait for a killed resident root's instances to end. @limit Internal */
const ORPHANS_MS = 5_000
const POLL_MS = 20

/**
 * Stops the resident root of a named mesh and deletes the mesh from this machine: its secret, kept identities, bans and
 * membership. Its deployments first drain, as they do after SIGTERM. The files that they have written are kept.
 *
 * @returns whether this machine knew the mesh
 * @throws InvalidArgument when the mesh name is invalid
 * @throws GreenroomError `MESH_IN_USE` while other programs of the mesh run here. The resident root then keeps running.
 * @example
 * ```ts
 * if (await leaveMesh('studio')) console.log('this machine has left the studio')
 * ```
 */
export async function leaveMesh(mesh: string): Promise<boolean> {
  const wasKnown = (await knownMeshes()).some(({ name }) => name === mesh)
  const paths = meshPaths(mesh)
  await openRendezvousFolder(paths.runtime)
  const folders = await rendezvousFolders(paths)
  const rendezvous = new Rendezvous(paths.runtime, { mirrors: folders })
  try {
    const running = await rendezvous.entries()
    const resident = await rootsBelow(await residentRootIn(folders), running)
    refuseWhileUsed(
      mesh,
      running.filter((entry) => !resident.includes(entry)),
    )
    const { longestDrainMs } = await import('../../deploy/runtime/longest-drain.ts')
    await endResidentRoot(folders, await longestDrainMs(paths.kept))
    await waitForExits(resident)
    // A program may have started while the resident root was stopping.
    refuseWhileUsed(mesh, await rendezvous.entries())
    for (const folder of folders) await rm(folder, { recursive: true, force: true, maxRetries: 3 })
    // Otherwise the state directory holds another mesh of this name.
    if (folders.includes(paths.running)) await forgetKeptFiles(mesh, paths)
    return wasKnown
  } finally {
    await rendezvous.close()
  }
}

/** The entries of the resident root and of its descendants. An instance of a deployed folder may be a root itself. */
async function rootsBelow(residentRoot: LockHolder | undefined, running: readonly Entry[]): Promise<Entry[]> {
  if (residentRoot === undefined) return []
  const isBelow = async (pid: number): Promise<boolean> =>
    pid === residentRoot.pid || (pid > 1 && (await isBelow((await readProcess(pid))?.parent ?? 0)))
  const areBelow = await Promise.all(running.map(async ({ pid }) => await isBelow(pid)))
  return running.filter((_entry, index) => areBelow[index])
}

/** If the resident root had to be killed, its instances end a moment after it. */
async function waitForExits(roots: readonly Entry[]): Promise<void> {
  const deadline = performance.now() + ORPHANS_MS
  while (roots.some(({ pid, startedAt }) => isRunning(pid, startedAt)) && performance.now() < deadline)
    await delay(POLL_MS)
}

async function forgetKeptFiles(mesh: string, paths: MeshPaths): Promise<void> {
  const { removeOutsideCopies } = await import('../../features/code/copies/copies-folder.ts')
  const { meshDataFolder } = await import('../../features/code/copies/copy-spec.ts')
  const { saveWrittenFiles } = await import('../../features/code/copies/deployment-copies.ts')
  const store = join(paths.kept, 'code')
  if (existsSync(store)) saveWrittenFiles(await realpath(store), join(meshDataFolder(mesh), 'written'))
  // The compile cache has the source of each shipped module that has run.
  if (existsSync(store)) (await bundleLoader())?.forgetCompiledModules()
  await removeOutsideCopies(store)
  await forgetMembership(paths)
}

function refuseWhileUsed(mesh: string, running: readonly Entry[]): void {
  if (running.length === 0) return
  const programs = running.map(({ name, pid }) => `${name} (process ${pid})`).join(', ')
  throw new GreenroomError('MESH_IN_USE', `programs of mesh '${mesh}' are running here: end ${programs} first`)
}
