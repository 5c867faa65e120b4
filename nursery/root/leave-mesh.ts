import { rm } from 'node:fs/promises'
import { knownMeshes } from '../../discovery/admission/known-meshes.ts'
import { forgetMembership } from '../../discovery/rendezvous/membership.ts'
import { meshPaths } from '../../discovery/rendezvous/mesh-paths.ts'
import { openRendezvousFolder } from '../../discovery/rendezvous/rendezvous-directory.ts'
import { type Entry, Rendezvous } from '../../discovery/rendezvous/rendezvous.ts'
import { rendezvousFolders } from '../../discovery/admission/stored-mesh.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { endHostPeer, hostPeerIn } from './host-peer-lock.ts'

/**
 * Ends the peer of this host in a named mesh and forgets the mesh: its secret, kept identities, bans, and what was kept of an
 * invitation.
 *
 * @returns whether this machine knew that mesh
 * @throws InvalidArgument when the mesh name cannot be used
 * @throws GreenroomError `MESH_IN_USE` while other programs of the mesh run here; the peer goes on then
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
    const peer = await hostPeerIn(folders)
    refuseWhileUsed(
      mesh,
      (await rendezvous.entries()).filter(({ pid }) => pid !== peer?.pid),
    )
    await endHostPeer(folders)
    // one may have started while the peer was ending
    refuseWhileUsed(mesh, await rendezvous.entries())
    for (const folder of folders) await rm(folder, { recursive: true, force: true, maxRetries: 3 })
    // Otherwise the state directory holds another mesh of this name.
    if (folders.includes(paths.running)) await forgetMembership(paths)
    return wasKnown
  } finally {
    await rendezvous.close()
  }
}

function refuseWhileUsed(mesh: string, running: readonly Entry[]): void {
  if (running.length === 0) return
  const programs = running.map(({ name, pid }) => `${name} (process ${pid})`).join(', ')
  throw new GreenroomError('MESH_IN_USE', `programs of mesh '${mesh}' are running here: end ${programs} first`)
}
