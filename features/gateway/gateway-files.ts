import { createHash } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import {
  namesIn,
  openPrivateDirectory,
  readOrCreate,
  readPrivateFile,
  replacePrivateFile,
} from '../../node/files/private-files.ts'
import { lockForProcess, lockHolder, type ProcessLock } from '../../node/files/process-lock.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { decodeUtf8 } from '../../node/input/decode-utf8.ts'
import { type Identity, openIdentity } from '../../node/network/security/identity.ts'
import { deriveFrom } from '../../node/network/security/mesh-secrets.ts'
import * as v from '../../node/input/shapes.ts'
import type { Permit } from '../../rpc/access/decide.ts'
import { isRights } from '../../rpc/access/rights.ts'
import { isGuestId } from '../../rpc/guest/guest-invitation.ts'
import type { GrantInfo } from '../grants/grant-info.ts'

/** Valid invitations per gateway. @limit Guests */
const MAX_GUEST_INVITATIONS = 10_000
const MAX_FILE_BYTES = 1024 * 1024

/** A guest's invitation as the gateway stores it. */
export interface StoredInvitation extends Permit {
  /** See {@link hashOfToken}. */
  readonly tokenHash: string
  readonly maxConnections: number
  readonly maxCalls: number
  readonly maxBytesPerSecond: number
}

const INVITATION_KEYS: ReadonlySet<string> = new Set<keyof StoredInvitation>([
  'id',
  'can',
  'expires',
  'ended',
  'tokenHash',
  'maxConnections',
  'maxCalls',
  'maxBytesPerSecond',
])

const invitationShape = v.object({
  can: v.matching('a list of rights', isRights),
  expires: v.integer(),
  maxConnections: v.integer(),
  maxCalls: v.integer(),
  maxBytesPerSecond: v.integer(),
})
const statusShape = v.object({ addresses: v.list(v.unchecked()) })

/** What `invite` needs to know of the running gateway. */
interface GatewayStatus {
  /** The name of its root. */
  readonly root: string
  readonly addresses: readonly string[]
  /** The folder of its history, if it keeps one. */
  readonly history: string | undefined
}

/**
 * The key and invitations of this machine's gateway to one mesh. Neither depends on the mesh secret: a rotation leaves
 * them valid, and only this user can invite guests.
 */
export class GatewayFiles {
  readonly #mesh: string
  readonly #directory: string
  readonly #lock: string
  readonly #status: string

  constructor({ addresses, ledger: { mesh } }: MeshFiles) {
    this.#mesh = mesh
    this.#directory = join(dirname(addresses), 'gateway')
    // A process id means nothing after a reboot.
    this.#lock = join(this.#directory, `${basename(meshPaths(mesh).running)}.lock`)
    this.#status = join(this.#directory, 'status.json')
  }

  /** @throws GreenroomError `ALREADY_UP` while another program is the gateway */
  async lock(): Promise<ProcessLock> {
    await openPrivateDirectory(this.#directory)
    const lock = (await this.#holder()) ?? (await lockForProcess(this.#lock))
    if (typeof lock === 'number')
      throw new GreenroomError(
        'ALREADY_UP',
        `process ${lock} is this machine's gateway to mesh '${this.#mesh}' already: stop it, or give it more addresses`,
      )
    await rm(this.#status, { force: true })
    return lock
  }

  /** The pid of the running gateway. Outside Linux its lock is named after the host, which a Mac renames with its network. */
  async #holder(): Promise<number | undefined> {
    const names = process.platform === 'linux' ? [basename(this.#lock)] : await namesIn(this.#directory)
    const locks = names.filter((name) => /^\w+\.lock$/.test(name))
    const holders = await Promise.all(locks.map(async (name) => await lockHolder(join(this.#directory, name))))
    return holders.find((holder) => holder !== undefined)?.pid
  }

  /** The gateway's identity and handshake key, which are created at first use. */
  async keys(): Promise<{ readonly identity: Identity; readonly key: Uint8Array }> {
    const path = join(this.#directory, 'identity.key')
    const identity = await openIdentity({
      path,
      load: async () => await readPrivateFile(path, MAX_FILE_BYTES),
      store: async (key) => await readOrCreate(path, () => key, MAX_FILE_BYTES),
    })
    return { identity, key: deriveFrom(identity.privateKey.raw, 'greenroom/guest-key/1') }
  }

  async saveStatus(status: GatewayStatus): Promise<void> {
    await replacePrivateFile(this.#status, JSON.stringify(status))
  }

  /** Undefined unless the gateway is running. */
  async readStatus(): Promise<GatewayStatus | undefined> {
    if ((await this.#holder()) === undefined) return undefined
    return await readJson<GatewayStatus>(this.#status, (status) => v.fits(statusShape, status), 'restart the gateway')
  }

  /** @throws GreenroomError `TOO_MANY_INVITATIONS` */
  async add(invitation: StoredInvitation): Promise<void> {
    if ((await this.#ids()).length >= MAX_GUEST_INVITATIONS) {
      for (const { id, ended } of await this.list()) if (ended !== undefined) await rm(this.#path(id), { force: true })
      if ((await this.#ids()).length >= MAX_GUEST_INVITATIONS)
        throw new GreenroomError(
          'TOO_MANY_INVITATIONS',
          `mesh '${this.#mesh}' has ${MAX_GUEST_INVITATIONS} guest invitations here: revoke some, or let them expire sooner`,
        )
    }
    await this.save(invitation)
  }

  async save(invitation: StoredInvitation): Promise<void> {
    await replacePrivateFile(this.#path(invitation.id), JSON.stringify(invitation))
  }

  /** @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE` */
  async read(id: unknown): Promise<StoredInvitation | undefined> {
    if (!isGuestId(id)) return undefined
    return await readJson<StoredInvitation>(
      this.#path(id),
      (one) =>
        one.id === id &&
        // A damaged `ended` key must not undo a revocation.
        Object.keys(one).every((key) => INVITATION_KEYS.has(key)) &&
        v.fits(invitationShape, one),
      'remove it, and invite the guest again',
    )
  }

  /** Returns the unexpired invitations, and removes the others. */
  async list(): Promise<StoredInvitation[]> {
    const invitations: StoredInvitation[] = []
    for (const id of await this.#ids()) {
      const invitation = await this.read(id).catch((error: unknown) => areaLog('nursery').warn(describeError(error)))
      if (invitation === undefined) continue
      if (Date.now() < invitation.expires) invitations.push(invitation)
      else await rm(this.#path(id), { force: true })
    }
    return invitations
  }

  async #ids(): Promise<string[]> {
    return (await namesIn(this.#directory)).map((name) => basename(name, '.json')).filter(isGuestId)
  }

  #path(id: string): string {
    return join(this.#directory, `${id}.json`)
  }
}

/** Only the hash is stored, so a copy of the file is not an invitation. */
export function hashOfToken(token: Uint8Array): string {
  return createHash('sha256').update(token).digest('hex')
}

export function infoOfInvitation({ id, can, expires, ended }: Permit, at: string, to?: string): GrantInfo {
  return { id, kind: 'guest', to, at, can, expires, revoked: ended !== undefined }
}

async function readJson<T>(path: string, isValid: (value: T) => boolean, cure: string): Promise<T | undefined> {
  const bytes = await readPrivateFile(path, MAX_FILE_BYTES)
  if (bytes === undefined) return undefined
  try {
    const value = JSON.parse(decodeUtf8(bytes, path)) as T
    if (isValid(value)) return value
  } catch {
    // Reported below.
  }
  throw new GreenroomError('RENDEZVOUS_UNUSABLE', `${path} is damaged: ${cure}`)
}
