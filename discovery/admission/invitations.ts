import { constants, existsSync } from 'node:fs'
import { access, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { GreenroomError } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { Checked, OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import {
  type InvitationToken,
  isGenuine,
  MAX_INVITATION_MS,
  MAX_INVITATION_USES,
  newInvitationToken,
} from './invitation-format.ts'
import {
  codeOf,
  isDenied,
  namesIn,
  notWritten,
  openPrivateDirectory,
  syncDirectory,
} from '../../node/files/private-files.ts'

/** Open invitations with `uses`, per mesh and machine. @limit Membership */
export const MAX_COUNTED_INVITATIONS = 256

/** Default `expiresInMs` of a member's invitation. @limit Option */
const INVITATION_MS = 24 * 3_600_000

/** The expiry and use limit of an invitation. */
export interface InvitationLimits {
  /** Milliseconds from now, one second to 366 days; default 24 hours, or 7 days for a guest. */
  readonly expiresInMs?: Milliseconds | undefined
  /**
   * How many machines may join with it, 1 to 10,000; default unlimited. A machine counts once, however many programs
   * its user then runs there. If set, only the issuing machine accepts the invitation. Not allowed with `can`.
   */
  readonly uses?: number | undefined
}

export const INVITATION_LIMITS: OptionTypes<InvitationLimits> = {
  expiresInMs: option.orDuration(
    option.number('one second to 366 days, in milliseconds', (ms) => ms >= 1_000 && ms <= MAX_INVITATION_MS),
  ),
  uses: option.integer(1, MAX_INVITATION_USES),
}

/** The reason for a refusal, as shown to the joiner. */
export type Refusal = string

/**
 * Issues and checks a mesh's invitations on one machine.
 *
 * Any member can verify an invitation by its HMAC (RFC 2104), so only those with a use limit need storage. Each has a
 * directory with one exclusively created file per use, so several roots cannot exceed the limit together. It is kept in
 * the state directory, which survives a reboot, and in the runtime directory, for a program that may not write to the former.
 */
export class InvitationIssuer {
  readonly #mesh: string
  readonly #secret: () => Uint8Array
  readonly #directories: readonly string[]

  /**
   * @param secret returns the newest mesh secret
   * @param folders the mesh's private folders
   */
  constructor(mesh: string, secret: () => Uint8Array, ...folders: string[]) {
    this.#mesh = mesh
    this.#secret = secret
    this.#directories = folders.map((folder) => join(folder, 'invitations'))
  }

  /** @throws GreenroomError `TOO_MANY_INVITATIONS` */
  async issue({ expiresInMs = INVITATION_MS, uses }: Checked<InvitationLimits>): Promise<InvitationToken> {
    const expires = Date.now() + Math.ceil(expiresInMs)
    const token = newInvitationToken(this.#secret(), this.#mesh, { expires, uses })
    if (uses === undefined) return token
    await this.#makeRoom()
    await this.#open(nameOf(token))
    return token
  }

  /** Checks a token and counts one use per peer. Returns the reason if it is refused. */
  async admit(token: InvitationToken, peer: string): Promise<Refusal | undefined> {
    if (token.mesh !== this.#mesh || !isGenuine(this.#secret(), token))
      return 'it is for another mesh, or from before the secret of the mesh was changed: ask for a new one'
    if (token.expires !== undefined && Date.now() >= token.expires)
      return `it expired at ${new Date(token.expires).toISOString()}: ask for a new one`
    return token.uses === undefined ? undefined : await this.#count(nameOf(token), token.uses, peer)
  }

  /** Copies the counts of open invitations to the folders that lack them. */
  async synchronize(): Promise<void> {
    for (const name of await this.#list()) {
      if (hasExpired(name)) continue
      const used = await this.#list(name)
      for (const path of await this.#open(name))
        for (const file of used.difference(new Set(await namesIn(path)))) await createNew(join(path, file))
    }
  }

  async #count(name: string, uses: number, peer: string): Promise<Refusal | undefined> {
    if (!this.#directories.some((directory) => existsSync(join(directory, name))))
      return 'its uses are counted on the machine that made it: join through that machine'
    const used = await this.#list(name)
    if (used.has(peer)) return undefined
    const paths = await this.#open(name)
    for (let use = 0; use < uses; use++) {
      // The number is taken first, so two roots that count at the same moment cannot both take the last one.
      if (used.has(`.${use}`) || !(await createInAll(paths, `.${use}`))) continue
      await createInAll(paths, peer)
      for (const path of paths) await syncDirectory(path)
      return undefined
    }
    return `it was used ${uses === 1 ? 'already' : `${uses} times already, which is its limit`}: ask for a new one`
  }

  /** Creates an invitation's directory in each writable folder, and returns their paths. */
  async #open(name: string): Promise<string[]> {
    const paths: string[] = []
    for (const path of this.#directories.map((directory) => join(directory, name))) {
      try {
        await openPrivateDirectory(dirname(path))
        await access(await openPrivateDirectory(path), constants.W_OK)
        paths.push(path)
      } catch (error) {
        const isLastChance = paths.length === 0 && dirname(path) === this.#directories.at(-1)
        if (isLastChance || !isDenied(error)) throw error
      }
    }
    return paths
  }

  /** The invitations of all folders, or the files of one invitation. */
  async #list(name = ''): Promise<Set<string>> {
    const lists = await Promise.all(this.#directories.map(async (directory) => await namesIn(join(directory, name))))
    return new Set(lists.flat())
  }

  async #makeRoom(): Promise<void> {
    const names = await this.#list()
    for (const name of names) {
      // A used-up invitation stays while there is room, so that its holder is told why it is refused.
      if (!hasExpired(name) && !(names.size >= MAX_COUNTED_INVITATIONS && (await this.#isUsedUp(name)))) continue
      for (const directory of this.#directories) await rm(join(directory, name), { recursive: true, force: true })
      names.delete(name)
    }
    if (names.size < MAX_COUNTED_INVITATIONS) return
    throw new GreenroomError(
      'TOO_MANY_INVITATIONS',
      `${names.size} counted invitations of mesh '${this.#mesh}' are open: remove some from ${this.#directories.join(' and ')}, or wait until they expire`,
    )
  }

  async #isUsedUp(name: string): Promise<boolean> {
    return [...(await this.#list(name))].filter((file) => file.startsWith('.')).length >= Number(name.split('.')[2])
  }
}

function nameOf({ id, expires, uses }: InvitationToken): string {
  return `${id}.${expires ?? 0}.${uses}`
}

function hasExpired(name: string): boolean {
  const expires = Number(name.split('.')[1])
  return expires > 0 && expires <= Date.now()
}

/** Creates a file in each directory that has room, and in at least one. Returns false as soon as one has it already. */
async function createInAll(directories: readonly string[], name: string): Promise<boolean> {
  let failures = 0
  for (const directory of directories) {
    try {
      if (!(await createNew(join(directory, name)))) return false
    } catch (error) {
      if (!isDenied(error) || ++failures === directories.length) throw error
    }
  }
  return true
}

/** Returns false if the file already exists. */
async function createNew(file: string): Promise<boolean> {
  try {
    await writeFile(file, '', { flag: 'wx', mode: 0o600 })
    return true
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false
    throw notWritten(file, error)
  }
}
