import { join } from 'node:path'
import { openMesh } from '../../discovery/admission/mesh-files.ts'
import { meshPaths } from '../../discovery/rendezvous/mesh-paths.ts'
import { openRendezvousFolder } from '../../discovery/rendezvous/rendezvous-directory.ts'
import { rendezvousFolders, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { hostPeerIn, lockHostPeer } from './host-peer-lock.ts'
import { RUN_OPTIONS, runChecked, type RunOptions } from './run.ts'

/** The peer of a host in a mesh: the program that keeps this machine in it, whatever else runs here. */
export interface HostPeer {
  /** Of its process; undefined when none runs. */
  readonly pid: number | undefined
  /** Where one that runs in the background writes what it says; private to this user. */
  readonly logFile: string
  /** Whether this machine has the mesh's secret. If not, the next program that names the mesh founds a new one. */
  readonly hasSecret: boolean
}

/**
 * Tells which process is the peer of this host in a named mesh.
 *
 * @throws InvalidArgument when the mesh name cannot be used
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 * @example
 * ```ts
 * const { pid } = await hostPeerOf('studio')
 * console.log(pid === undefined ? 'greenroom up --mesh studio starts one' : `process ${pid}`)
 * ```
 */
export async function hostPeerOf(mesh: string): Promise<HostPeer> {
  const paths = meshPaths(mesh)
  await openRendezvousFolder(paths.runtime)
  const hasSecret = (await secretHere(mesh)) !== undefined
  const peer = await hostPeerIn(await rendezvousFolders(paths))
  return { pid: peer?.pid, logFile: join(paths.runtime, 'host-peer.log'), hasSecret }
}

/**
 * Runs a function as the peer of this host in a named mesh, as {@link run} does, under an identity that is kept: others know it
 * again after a restart. One a host and mesh.
 *
 * @throws GreenroomError `ALREADY_UP` while another process is the peer of this host
 * @throws whatever `run` and the function throw
 * @example
 * ```ts
 * await runHostPeer(() => sleep(3_600_000), { mesh: 'studio', listen: ['/ip4/0.0.0.0/tcp/4001'], profile: 'lan' })
 * ```
 */
export async function runHostPeer<T>(
  main: () => T | Promise<T>,
  options: RunOptions & { readonly mesh: string },
): Promise<T> {
  // Before the mesh is opened, so that a mistake founds none.
  const checked = readOptions<RunOptions>('runHostPeer', options, RUN_OPTIONS)
  const { rendezvous } = await openMesh(options.mesh)
  await rendezvous.close()
  // before it runs: of several that start at the same moment one is the peer
  const unlock = await lockHostPeer(options.mesh, rendezvous.folders)
  try {
    return await runChecked(
      async () => {
        try {
          return await main()
        } finally {
          // a signal ends the process before `run` returns
          await unlock()
        }
      },
      { identity: 'kept', ...checked },
    )
  } finally {
    await unlock()
  }
}
