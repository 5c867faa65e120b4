import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import {
  howToWrite,
  isDenied,
  namesIn,
  openPrivateDirectory,
  readPrivateFile,
  replacePrivateFile,
} from '../../node/files/private-files.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { type Chain, MAX_GRANT_BYTES, readChain } from './format/chain.ts'
import { readRevocation, type Revocation } from './format/revocation.ts'
import type { Signer } from './format/signed.ts'
import { grantFolders } from './grant-folders.ts'
import type { GrantInfo } from './grant-info.ts'

/** How long the files of a grant are kept after it has expired. @limit Internal */
// They explain refusals, and allow for wrong clocks.
export const EXPIRED_GRANT_MS = 7 * 24 * 3_600_000
/** The identity name of the machine key. */
const MACHINE = '\0grants'

/** A machine's grants and revocations. Each is one file that never changes, so processes need no lock. */
export class GrantStore {
  readonly mesh: string
  /** Signs this machine's grants, and holds those that were given to the whole machine. */
  readonly machine: Signer
  /** By id. */
  readonly grants = new Map<string, Chain>()
  /** By the grant's id. A damaged file has no value, but still revokes. */
  readonly revocations = new Map<string, Revocation | undefined>()
  readonly #folders: readonly string[]
  readonly #warned = new Set<string>()
  #reading: Promise<unknown> = Promise.resolve()

  private constructor(mesh: string, machine: Signer, folders: readonly string[]) {
    this.mesh = mesh
    this.machine = machine
    this.#folders = folders
  }

  /** Creates the machine key at first use. */
  static async open(mesh: string, files: MeshFiles): Promise<GrantStore> {
    const store = new GrantStore(mesh, await openIdentity(files.keyFor(MACHINE)), grantFolders(files))
    await store.#inFolder(async () => {})
    await store.refresh()
    return store
  }

  /** Reads what other processes have added, and removes long-expired files. */
  async refresh(): Promise<void> {
    const reading = this.#reading.then(async () => {
      for (const folder of this.#folders) for (const name of await namesIn(folder)) await this.#load(folder, name)
      const revoked = [...this.revocations.values()].flatMap((revocation) => revocation?.chain ?? [])
      for (const { id, expires } of [...this.grants.values(), ...revoked])
        if (expires + EXPIRED_GRANT_MS < Date.now()) {
          await this.removeGrant(id)
          await this.#remove(`${id}.revoked`)
          this.revocations.delete(id)
        }
    })
    this.#reading = reading.catch(() => {})
    await reading
  }

  async addGrant(chain: Chain): Promise<void> {
    this.grants.set(chain.id, chain)
    await this.#inFolder((folder) => replacePrivateFile(join(folder, `${chain.id}.grant`), chain.bytes))
  }

  async removeGrant(id: string): Promise<void> {
    this.grants.delete(id)
    await this.#remove(`${id}.grant`)
  }

  /** It counts in this process even if the write fails. */
  async addRevocation(revocation: Revocation): Promise<void> {
    const { id } = revocation.chain
    this.revocations.set(id, revocation)
    await this.#inFolder((folder) => replacePrivateFile(join(folder, `${id}.revoked`), revocation.bytes))
  }

  isRevoked({ links }: Chain): boolean {
    return links.some(({ id }) => this.revocations.has(id))
  }

  isLive(chain: Chain): boolean {
    return chain.expires > Date.now() && !this.isRevoked(chain)
  }

  /** Live and small grants come first, so that unwanted ones cannot push them past the limits of what is shown. */
  heldBy(holders: readonly Signer[]): { readonly chain: Chain; readonly holder: Signer }[] {
    return [...this.grants.values()]
      .sort((a, b) => Number(this.isLive(b)) - Number(this.isLive(a)) || a.bytes.length - b.bytes.length)
      .flatMap((chain) => {
        const holder = holders.find(({ peerId }) => peerId === chain.to)
        return holder === undefined ? [] : [{ chain, holder }]
      })
  }

  infoOf(chain: Chain): GrantInfo {
    const { id, to, at, issuer, can, expires } = chain
    return { id, kind: 'member', to, at: at ?? '*', issuer, can, expires, revoked: this.isRevoked(chain) }
  }

  /** The machine key and all kept identities. The operator can read them, and so acts for each. */
  async keys(): Promise<Signer[]> {
    const folder = dirname(this.#folders[0]!)
    const keys = [this.machine]
    for (const name of await namesIn(folder)) {
      if (!name.endsWith('.key')) continue
      const load = (): Promise<Uint8Array | undefined> => readPrivateFile(join(folder, name), MAX_GRANT_BYTES)
      // A damaged identity is reported by the root that uses it.
      const key = await openIdentity({ load, store: async (bytes) => bytes }).catch(() => undefined)
      if (key?.resumed === true) keys.push(key)
    }
    return keys
  }

  async #load(folder: string, name: string): Promise<void> {
    const [, id, kind] = /^([\da-f]{24})\.(grant|revoked)$/.exec(name) ?? []
    if (id === undefined || (kind === 'grant' ? this.grants : this.revocations).get(id) !== undefined) return
    try {
      const bytes = await readPrivateFile(join(folder, name), 2 * MAX_GRANT_BYTES)
      if (bytes === undefined) return
      const revocation = kind === 'revoked' ? readRevocation(bytes, this.mesh) : undefined
      const chain = revocation?.chain ?? readChain(bytes, this.mesh)
      if (chain.id !== id) throw new Error(`its content belongs to grant ${chain.id}`)
      if (revocation === undefined) this.grants.set(id, chain)
      else this.revocations.set(id, revocation)
    } catch (error) {
      if (kind === 'revoked') this.revocations.set(id, undefined)
      const effect = kind === 'grant' ? 'is ignored' : 'cannot be read, but its grant stays revoked'
      if (!this.#warned.has(name)) areaLog('nursery').warn(`${join(folder, name)} ${effect}: ${describeError(error)}`)
      this.#warned.add(name)
    }
  }

  async #remove(name: string): Promise<void> {
    // The folder may be read-only.
    for (const folder of this.#folders) await rm(join(folder, name), { force: true }).catch(() => {})
  }

  async #inFolder(write: (folder: string) => Promise<void>): Promise<void> {
    const [kept, fallback] = this.#folders
    try {
      await write(await openPrivateDirectory(kept!))
    } catch (error) {
      if (fallback === undefined || !isDenied(error)) throw error
      areaLog('nursery').warn(`grants and revocations may not survive a reboot: ${howToWrite(kept!, error)}`)
      await write(await openPrivateDirectory(fallback))
    }
  }
}
