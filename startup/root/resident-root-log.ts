// Where a detached resident root writes its output.
import { createReadStream, existsSync } from 'node:fs'
import { appendFile, mkdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { MeshPaths } from '../../discovery/admission/mesh-paths.ts'
import { rendezvousFolders } from '../../discovery/admission/stored-mesh.ts'
import { openRendezvousFolder } from '../../discovery/rendezvous/rendezvous-directory.ts'
import { checkWritable, openPrivateDirectory } from '../../node/files/private-files.ts'

const LOG_FILE = 'host-peer.log'

/** The log of `up --detach` is rotated at this size. One older file is kept. @limit Internal */
export const MAX_ROOT_LOG_BYTES = 8 * 1024 * 1024

/** The file that holds a log's older lines. */
export function rotatedLog(file: string): string {
  return `${file}.1`
}

/** The log of the running or the last detached root, or else of the next one. Its folder exists. */
export async function findRootLog(paths: MeshPaths): Promise<string> {
  const [inRuntime] = await runtimeLogs(paths)
  if (inRuntime !== undefined) return inRuntime
  const inState = join(paths.kept, LOG_FILE)
  if (existsSync(inState) && (await ownsStateFolder(paths))) return inState
  return await chooseLog(paths)
}

/** The log for a root that is about to start. It takes over what earlier roots have left in the runtime directory. */
export async function prepareRootLog(paths: MeshPaths): Promise<string> {
  const file = await chooseLog(paths)
  if (dirname(file) === paths.runtime) await openRendezvousFolder(paths.runtime)
  for (const earlier of await runtimeLogs(paths)) {
    if (earlier !== file) await moveEnd(earlier, file)
  }
  return file
}

/** The runtime directory is usually small and in memory, so it is only the last resort. */
async function chooseLog(paths: MeshPaths): Promise<string> {
  const fallback = join(paths.runtime, LOG_FILE)
  if (!(await ownsStateFolder(paths))) return fallback
  try {
    await mkdir(dirname(paths.state), { recursive: true, mode: 0o700 })
    await openPrivateDirectory(paths.state)
    const file = join(await openPrivateDirectory(paths.kept), LOG_FILE)
    await checkWritable(file)
    return file
  } catch {
    // A root also starts with a state directory that is read-only, full or unsafe. `up` says where its log is.
    return fallback
  }
}

/** False if the state directory holds another mesh of this name. */
async function ownsStateFolder(paths: MeshPaths): Promise<boolean> {
  return (await rendezvousFolders(paths)).includes(paths.running)
}

/** A root logs there if it cannot use its state directory. */
async function runtimeLogs(paths: MeshPaths): Promise<string[]> {
  const folders = await rendezvousFolders(paths)
  return folders.map((folder) => join(folder, LOG_FILE)).filter((file) => existsSync(file))
}

async function moveEnd(from: string, to: string): Promise<void> {
  try {
    const { size } = await stat(from)
    const end = createReadStream(from, { start: Math.max(0, size - MAX_ROOT_LOG_BYTES / 2) })
    for await (const chunk of end) await appendFile(to, chunk as Buffer, { mode: 0o600 })
  } catch {
    // The disk is full, or a simultaneous start has moved the file. Old lines are not worth a failed start.
  }
  await rm(from, { force: true })
  await rm(rotatedLog(from), { force: true })
}
