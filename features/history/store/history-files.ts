import { mkdir, readFile, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { isPeerId } from '../../../discovery/records/signing.ts'
import { meshPaths, meshStateDirectory } from '../../../discovery/admission/mesh-paths.ts'
import { namesIn, readOrCreate, readPrivateFile, unlessMissing } from '../../../node/files/private-files.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { type Identity, openIdentity } from '../../../node/network/security/identity.ts'

/** Each format has its own folder, so that a release never writes to files of a later one. */
const FORMAT = 'v1'
const MAX_KEY_BYTES = 1_024

/** The folder of a mesh's history. Private meshes share one, whose name no mesh can have. */
export function historyDirectory(mesh: string | undefined): string {
  return historyIn(mesh === undefined ? join(meshStateDirectory(), '.private') : meshPaths(mesh).kept)
}

/** The history in a mesh's folder. That is its runtime folder if the state directory cannot hold the mesh. */
export function historyIn(folder: string): string {
  return join(folder, 'history', FORMAT)
}

export async function makeDirectory(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 })
}

/** The ids of the logs in a store: the host's own, and copies of others. */
export async function logsIn(directory: string): Promise<string[]> {
  return (await namesIn(join(directory, 'logs'))).filter(isPeerId)
}

/** Loads or creates the key that signs this host's log. A damaged key is moved aside, which starts a new log. */
export async function openLogKey(directory: string): Promise<Identity> {
  const path = join(directory, 'key')
  const keys = {
    load: () => readPrivateFile(path, MAX_KEY_BYTES),
    store: (key: Uint8Array) => readOrCreate(path, () => key, MAX_KEY_BYTES),
  }
  await makeDirectory(directory)
  try {
    return await openIdentity(keys)
  } catch (error) {
    if (!(error instanceof InvalidArgument)) throw error
    areaLog('nursery').warn(`${path} is damaged, so the history continues in a new log`)
    await rename(path, `${path}.damaged`)
    return await openIdentity(keys)
  }
}

/** The id of this host's own log; undefined if it has no usable key. */
export async function ownLogIn(directory: string): Promise<string | undefined> {
  const key = await unlessMissing(readFile(join(directory, 'key')))
  if (key === undefined) return undefined
  const identity = await openIdentity({ load: async () => key, store: async () => key }).catch(() => undefined)
  return identity?.peerId
}

/**
 * Undoes what an editor, git or a text transfer does to a file: a byte order mark, and other line ends. Stored JSON has
 * no raw carriage return. Returns the same buffer if there is nothing to undo.
 */
export function withLineFeeds(content: Buffer): Buffer {
  if (content[0] !== 0xef && !content.includes(0x0d)) return content
  return Buffer.from(
    content
      .toString('latin1')
      .replace(/^\xef\xbb\xbf/, '')
      .replaceAll(/\r\n?/g, '\n'),
    'latin1',
  )
}
