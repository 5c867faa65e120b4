import { constants } from 'node:fs'
import { access, lstat, readFile, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { readEnv } from '../../node/input/environment.ts'
import { unquote } from '../../node/input/unquote.ts'
import { isOwn, othersMay } from '../../node/system/platform.ts'
import { isDenied, readOrCreate, readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'

export const SECRET_BYTES = 32
const MAX_SECRET_FILE_BYTES = 1024

/** The file that GREENROOM_SECRET_FILE names, if it is set. */
export function givenSecretFile(): string | undefined {
  const path = readEnv('GREENROOM_SECRET_FILE')
  return path ? resolve(path) : undefined
}

export async function readGivenSecret(): Promise<Uint8Array | undefined> {
  const path = givenSecretFile()
  return path === undefined ? undefined : await readMounted(path)
}

/** Reads the `secret` in a mesh's runtime folder. The caller has checked that the folder is private. */
export async function readRuntimeSecret(directory: string): Promise<Uint8Array | undefined> {
  const path = join(directory, 'secret')
  if ((await kindOf(path)) === 'mounted') return await readMounted(path)
  const bytes = await readPrivateFile(path, MAX_SECRET_FILE_BYTES, { holdsMeshSecret: true })
  return bytes === undefined ? undefined : await decode(bytes, path)
}

/** Writes the `secret` in a runtime folder if there is none. */
export async function createRuntimeSecret(directory: string, secret: Uint8Array): Promise<void> {
  const path = join(directory, 'secret')
  if ((await kindOf(path)) === 'missing') await readOrCreate(path, () => secret, SECRET_BYTES)
}

/** Updates the `secret` in a runtime folder, unless it is missing or mounted. */
export async function updateRuntimeSecret(directory: string, secret: Uint8Array): Promise<void> {
  const path = join(directory, 'secret')
  if ((await kindOf(path)) !== 'own') return
  const stored = await readPrivateFile(path, MAX_SECRET_FILE_BYTES, { holdsMeshSecret: true })
  if (stored !== undefined && !Buffer.from(stored).equals(secret)) await replacePrivateFile(path, secret)
}

async function kindOf(path: string): Promise<'missing' | 'own' | 'mounted'> {
  const info = await lstat(path).catch(() => undefined)
  if (info === undefined) return 'missing'
  const isReadOnly = await access(path, constants.W_OK).then(() => false, isDenied)
  return info.isSymbolicLink() || isReadOnly ? 'mounted' : 'own'
}

/**
 * Kubernetes and Docker mount secrets through symbolic links, owned by the superuser and readable by the whole
 * container.
 */
export async function readMounted(path: string): Promise<Uint8Array> {
  const unreadable = (cause: unknown): never => {
    throw new GreenroomError(
      'RENDEZVOUS_UNUSABLE',
      `the secret file ${path} cannot be read (${describeError(cause)}): check that it is mounted and that this user may read it`,
      { cause },
    )
  }
  const info = await stat(path).catch(unreadable)
  if (!info.isFile() || info.size > MAX_SECRET_FILE_BYTES) throw notASecret(path, 'is not a small file')
  if ((!isOwn(info) && info.uid !== 0) || othersMay('write', info)) {
    throw new GreenroomError(
      'RENDEZVOUS_UNSAFE',
      `other users can change the secret file ${path}: make this user or root its owner, and run chmod go-w ${path}`,
    )
  }
  return await decode(await readFile(path).catch(unreadable), path)
}

async function decode(bytes: Uint8Array, path: string): Promise<Uint8Array> {
  if (bytes.length === SECRET_BYTES) return new Uint8Array(bytes)
  const text = unquote(await asText(bytes, path))
  if (/^[0-9a-f]{64}$/i.test(text)) return new Uint8Array(Buffer.from(text, 'hex'))
  if (/^[\w+/-]{43}=?$/.test(text)) return new Uint8Array(Buffer.from(text, 'base64'))
  throw notASecret(path, `has ${bytes.length} bytes instead of ${SECRET_BYTES}`)
}

async function asText(bytes: Uint8Array, path: string): Promise<string> {
  const { decodeText } = await import('../../node/input/decode-text.ts')
  try {
    return decodeText(bytes, path)
  } catch {
    // That error would be wrong for raw bytes of the wrong length.
    const asRaw = `has ${bytes.length} bytes instead of ${SECRET_BYTES}`
    throw notASecret(path, `${asRaw}, and is not text in UTF-8, or in UTF-16 with a byte order mark`)
  }
}

function notASecret(path: string, problem: string): GreenroomError {
  return new GreenroomError(
    'RENDEZVOUS_UNUSABLE',
    `${path} ${problem}: put the mesh's secret there, as ${SECRET_BYTES} raw bytes, in hex or in base64`,
  )
}
