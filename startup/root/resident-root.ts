import { existsSync } from 'node:fs'
import { beginFounding, keepFounding, undoFounding } from '../../discovery/admission/founding.ts'
import { openMesh } from '../../discovery/admission/mesh-files.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { openRendezvousFolder } from '../../discovery/rendezvous/rendezvous-directory.ts'
import { rendezvousFolders, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { type Checked, readOptions } from '../../node/input/read-options.ts'
import { residentRootIn, lockResidentRoot } from './resident-root-lock.ts'
import { findRootLog } from './resident-root-log.ts'
import { RUN_OPTIONS, runChecked, type RunOptions } from './run.ts'

/** The resident root of a mesh: a long-running program that keeps this machine in the mesh. */
export interface ResidentRoot {
  /** Its process id, or undefined if it is not running. */
  readonly pid: number | undefined
  /** The log file of a resident root that runs in the background. Only this user can read it. */
  readonly logFile: string
  /** Whether this machine has the mesh's secret. If not, the next program that names the mesh founds a new one. */
  readonly hasSecret?: boolean
}

/**
 * Returns the status of this machine's resident root in a named mesh.
 *
 * @throws InvalidArgument when the mesh name is invalid
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 * @example
 * ```ts
 * const { pid } = await residentRootOf('studio')
 * console.log(pid === undefined ? 'greenroom up --mesh studio starts one' : `process ${pid}`)
 * ```
 */
export async function residentRootOf(mesh: string): Promise<ResidentRoot> {
  await openRendezvousFolder(meshPaths(mesh).runtime)
  const status = await residentRootStatus(mesh)
  return { ...status, logFile: await findRootLog(meshPaths(mesh)) }
}

/** Like {@link residentRootOf}, but creates no folder, which would make the mesh a known one. */
export async function residentRootStatus(mesh: string): Promise<Omit<ResidentRoot, 'logFile'>> {
  const paths = meshPaths(mesh)
  if (existsSync(paths.runtime)) await openRendezvousFolder(paths.runtime)
  const hasSecret = (await secretHere(mesh)) !== undefined
  const peer = await residentRootIn(await rendezvousFolders(paths))
  return { pid: peer?.pid, hasSecret }
}

/**
 * Like {@link run}, but registers this process as the resident root of a named mesh. By default it keeps its peer id
 * across restarts. A machine has at most one resident root for each mesh. A start that fails before the function runs
 * founds no mesh.
 *
 * Other programs of the mesh on this machine are reached through its port, and take its profile, unless they set their
 * own.
 *
 * @throws GreenroomError `ALREADY_UP` while another process is the resident root
 * @throws whatever `run` and the function throw
 * @example
 * ```ts
 * await runResidentRoot(() => sleep(3_600_000), { mesh: 'studio', listen: ['/ip4/0.0.0.0/tcp/4001'], profile: 'lan' })
 * ```
 */
export async function runResidentRoot<T>(
  main: () => T | Promise<T>,
  options: RunOptions & { readonly mesh: string },
): Promise<T> {
  // Before the mesh is opened, so that a mistake founds none.
  const checked = readOptions<RunOptions>('runResidentRoot', options, RUN_OPTIONS)
  const { mesh } = options
  const paths = meshPaths(mesh)
  if ((await secretHere(mesh)) !== undefined) return await runLocked(main, mesh, checked)
  const started = async (): Promise<T> => {
    await keepFounding(paths)
    return await main()
  }
  try {
    return await runLocked(started, mesh, checked, await beginFounding(paths))
  } catch (error) {
    await undoFounding(paths, process.pid)
    throw error
  }
}

async function runLocked<T>(
  main: () => T | Promise<T>,
  mesh: string,
  checked: Checked<RunOptions>,
  newSecret?: Uint8Array,
): Promise<T> {
  const { rendezvous } = await openMesh(mesh, newSecret)
  await rendezvous.close()
  // Lock first, so that only one of several simultaneous starts succeeds.
  const unlock = await lockResidentRoot(mesh, rendezvous.folders)
  try {
    return await runChecked(
      async () => {
        try {
          return await main()
        } finally {
          // After a signal, the process exits before `run` returns.
          await unlock()
        }
      },
      { identity: 'kept', ...checked },
      true,
    )
  } finally {
    await unlock()
  }
}
