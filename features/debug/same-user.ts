import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { join } from 'node:path'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { readOrCreate, readPrivateFile } from '../../node/files/private-files.ts'
import { pidScope } from '../../node/system/platform.ts'

const KEY_BYTES = 32

/** Proves that a viewer can read this user's private files on this machine. Undefined if no key can be stored. */
export async function proveSameUser(mesh: string, viewer: string): Promise<Uint8Array | undefined> {
  for (const file of keyFiles(mesh)) {
    const key = await readOrCreate(file, () => randomBytes(KEY_BYTES), KEY_BYTES).catch(() => undefined)
    if (key?.length === KEY_BYTES) return proofOf(key, viewer)
  }
  return undefined
}

/** @param viewer the authenticated peer id, so that no other peer can reuse the proof */
export async function isSameUser(mesh: string, viewer: string, proof: unknown): Promise<boolean> {
  if (!(proof instanceof Uint8Array) || proof.length !== KEY_BYTES) return false
  for (const file of keyFiles(mesh)) {
    const key = await readPrivateFile(file, KEY_BYTES).catch(() => undefined)
    if (key?.length === KEY_BYTES && timingSafeEqual(proof, proofOf(key, viewer))) return true
  }
  return false
}

/** A service and a shell share the state directory, but it may be read-only. */
function keyFiles(mesh: string): string[] {
  const { kept, runtime } = meshPaths(mesh)
  return [kept, runtime].map((directory) => join(directory, 'debug-token'))
}

/** The pid scope tells machines apart whose state directories are shared or copied. */
function proofOf(key: Uint8Array, viewer: string): Uint8Array {
  return createHmac('sha256', key).update(`greenroom/debug/1\n${pidScope()}\n${viewer}`).digest()
}
