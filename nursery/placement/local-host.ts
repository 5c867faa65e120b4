import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { RendezvousDirectory } from '../../discovery/rendezvous/rendezvous-directory.ts'
import { isRunning } from '../../node/system/platform.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'

/**
 * Looks for a hosting root among this machine's running roots. Returns a function that asks the operating system
 * whether the hosting root's process has exited, or undefined if the hosting root is not found here.
 */
export async function watchLocalHost({ options }: ActorRuntime, host: string): Promise<(() => boolean) | undefined> {
  try {
    // Only a root has opened the mesh's files.
    const roots = options.files?.rendezvous ?? new RendezvousDirectory(meshPaths(options.mesh).runtime)
    const entry = (await roots.entries()).find(({ peerId }) => peerId === host)
    return entry && (() => !isRunning(entry.pid, entry.startedAt))
  } catch {
    // The owner then waits for the lease, as for a hosting root on another machine.
    return undefined
  }
}
