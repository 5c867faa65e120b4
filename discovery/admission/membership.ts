import { existsSync } from 'node:fs'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { GreenroomError } from '../../node/errors/errors.ts'
import { decodeUtf8 } from '../../node/input/decode-utf8.ts'
import type { MeshPaths } from './mesh-paths.ts'
import {
  clearTemporaryFiles,
  isDenied,
  readOrCreate,
  openPrivateDirectory,
  readPrivateFile,
  replacePrivateFile,
} from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import { secretIdOf } from '../records/secret-proof.ts'
import { isGuestInvitation } from '../../rpc/guest/guest-invitation.ts'

/** The membership file. @limit Internal */
const MAX_MEMBERSHIP_BYTES = 64 * 1024
const FOUNDED = 'founded:'

/** The durable record that this machine is in a mesh. */
export interface Membership {
  readonly secret: Uint8Array
  /** The id of the invitation that it joined by, or else `founded:` and the id of its first secret. */
  readonly invitation: string
  /** Seed addresses of the mesh's roots. */
  readonly addresses: readonly string[]
}

/** Whether the machine came into the mesh without an invitation. */
export function isFounder({ invitation }: Membership): boolean {
  return invitation.startsWith(FOUNDED)
}

/** Whether this machine has joined a mesh by a member's invitation. */
export async function isInvited(paths: MeshPaths): Promise<boolean> {
  // A damaged file is reported when the mesh is opened.
  const membership = await readMembership(paths).catch(() => undefined)
  return membership !== undefined && !isFounder(membership)
}

/** Whether a founder began with this secret, however often it was rotated since. */
export function beganWith({ invitation }: Membership, secret: Uint8Array): boolean {
  return invitation === FOUNDED + secretIdOf(secret)
}

/** @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE` */
export async function readMembership(paths: MeshPaths): Promise<Membership | undefined> {
  const bytes = await readPrivateFile(paths.membership, MAX_MEMBERSHIP_BYTES, { holdsMeshSecret: true })
  if (bytes === undefined) return await readFormerFile(paths)
  const membership = decode(bytes)
  if (membership !== undefined) return membership
  throw new GreenroomError(
    'RENDEZVOUS_UNUSABLE',
    `${paths.membership} is damaged, and may hold the only copy of the secret of mesh '${paths.mesh}': restore it from a backup, or move it aside to use the secret in ${paths.ledger} if that exists`,
  )
}

/** Saves a membership, replacing an earlier one of that mesh. */
export async function saveMembership(paths: MeshPaths, membership: Membership): Promise<void> {
  await openStateDirectory(paths)
  await replacePrivateFile(paths.membership, encode(membership))
}

/** The invitation by which this machine is a guest of a mesh. A membership takes precedence. */
export async function storedGuestInvitation(paths: MeshPaths): Promise<string | undefined> {
  if (!existsSync(paths.guest) || existsSync(paths.membership)) return undefined
  const bytes = await readPrivateFile(paths.guest, MAX_MEMBERSHIP_BYTES)
  const text = bytes && decodeUtf8(bytes, paths.guest)
  if (text === undefined || isGuestInvitation(text)) return text
  throw new GreenroomError('RENDEZVOUS_UNUSABLE', `${paths.guest} is damaged: run 'greenroom join <invitation>' again`)
}

export async function saveGuestInvitation(paths: MeshPaths, invitation: string): Promise<void> {
  await openStateDirectory(paths)
  await replacePrivateFile(paths.guest, `${invitation}\n`)
}

/**
 * Saves a founder's membership, unless another process is first. Returns the one that was saved, or undefined if the
 * state directory is not writable.
 */
export async function foundMembership(paths: MeshPaths, secret: Uint8Array): Promise<Membership | undefined> {
  const membership = { secret, invitation: FOUNDED + secretIdOf(secret), addresses: [] }
  try {
    await openStateDirectory(paths)
    await readOrCreate(paths.membership, () => encode(membership), MAX_MEMBERSHIP_BYTES)
  } catch (error) {
    if (!isDenied(error)) throw error
  }
  return await readMembership(paths)
}

/** Removes the durable files of a mesh. */
export async function forgetMembership(paths: MeshPaths): Promise<void> {
  if ((await readFormerFile(paths)) !== undefined) await rm(formerFile(paths))
  for (const path of [paths.guest, paths.ledger, paths.kept, paths.membership])
    await rm(path, { recursive: true, force: true })
}

async function openStateDirectory({ state }: MeshPaths): Promise<void> {
  await mkdir(dirname(state), { recursive: true, mode: 0o700 })
  await openPrivateDirectory(state)
  await clearTemporaryFiles(state, await readdir(state))
}

/** The first release used this name also for meshes called `*.ledger`, where it may be another mesh's ledger. */
function formerFile({ state, mesh }: MeshPaths): string {
  return join(state, `${mesh}.json`)
}

async function readFormerFile(paths: MeshPaths): Promise<Membership | undefined> {
  if (formerFile(paths) === paths.membership) return undefined
  const bytes = await readPrivateFile(formerFile(paths), MAX_MEMBERSHIP_BYTES).catch(() => undefined)
  return bytes === undefined ? undefined : decode(bytes)
}

function encode({ secret, invitation, addresses }: Membership): Uint8Array {
  return Buffer.from(JSON.stringify({ secret: Buffer.from(secret).toString('hex'), invitation, addresses }))
}

const membershipShape = v.object({
  secret: v.map(v.pattern('a secret', /^[0-9a-f]{64}$/), (hex) => new Uint8Array(Buffer.from(hex, 'hex'))),
  invitation: v.string,
  addresses: v.list(v.string),
})

function decode(bytes: Uint8Array): Membership | undefined {
  try {
    return v.tryRead(membershipShape, JSON.parse(decodeUtf8(bytes, 'the membership')))
  } catch {
    return undefined
  }
}
