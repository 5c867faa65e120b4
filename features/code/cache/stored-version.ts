import { createHash } from 'node:crypto'
import { createReadStream, readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { visible } from '../../../node/actor/safe-text.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { codeOf } from '../../../node/files/private-files.ts'
import {
  type CodeVersion,
  type EncodedManifest,
  type FileEntry,
  type Manifest,
  shortVersion,
} from '../format/manifest.ts'
import { manifestFile, treeFolder } from './layout.ts'

/** Files up to this size are read whole, several at a time. @limit Internal */
const WHOLE_FILE_BYTES = 256 * 1024

/**
 * A version in a store, so that an actor which runs it can send it on. It needs no lock.
 *
 * @throws GreenroomError `CODE_MISSING`
 */
export async function readStoredVersion(storeFolder: string, id: string): Promise<CodeVersion> {
  const read = (one: string): EncodedManifest => {
    const stored = storedManifest(storeFolder, one)
    if (stored === undefined) throw missingVersion(storeFolder, id, 'its manifest is missing or damaged')
    return stored
  }
  const own = read(id)
  const manifests = own.manifest.packages === undefined ? [own] : [read(own.manifest.packages), own]
  const paths = new Map<string, string>()
  for (const { id: tree, manifest } of manifests)
    for (const file of manifest.files) paths.set(file.hash, join(treeFolder(storeFolder, tree), file.path))
  const open = async ({ hash, size }: FileEntry): Promise<Iterable<Uint8Array> | AsyncIterable<Uint8Array>> =>
    size <= WHOLE_FILE_BYTES ? [await readFile(paths.get(hash)!)] : readLarge(paths.get(hash)!)
  return {
    id,
    manifests,
    async *read(files) {
      for await (const pieces of Readable.from(files).map(open, { concurrency: 8 })) yield* pieces
    },
  }
}

/** Undefined if it is absent or damaged. It was checked before it was stored, so its hash is proof enough. */
export function storedManifest(storeFolder: string, id: string): EncodedManifest | undefined {
  if (!/^[0-9a-f]{64}$/.test(id)) return undefined
  try {
    const bytes = readFileSync(manifestFile(storeFolder, id))
    if (createHash('sha256').update(bytes).digest('hex') !== id) return undefined
    return { id, bytes, manifest: JSON.parse(bytes.toString()) as Manifest }
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}

export function missingVersion(storeFolder: string, id: string, why: string): GreenroomError {
  const message = `version ${shortVersion(id)} in ${storeFolder} cannot run, because ${why}: ship or deploy it again`
  return new GreenroomError('CODE_MISSING', visible(message))
}

async function* readLarge(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { highWaterMark: WHOLE_FILE_BYTES })
}
