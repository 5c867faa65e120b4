import { hash } from 'node:crypto'
import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { secretIdOf } from '../records/secret-proof.ts'
import { readLine, writeLine } from '../seeds/kept-values.ts'
import { overwriteLedger } from './ledger-file.ts'
import { type Ledger, newLedger } from './ledger.ts'
import { saveMembership } from './membership.ts'
import type { MeshPaths } from './mesh-paths.ts'
import { givenSecretFile, readMounted } from './secret-file.ts'
import { belongsTo, hasRunningRoots, nameInUse, readStoredMesh, type StoredMesh } from './stored-mesh.ts'

/** A file that looks unchanged is still read at one of this many polls, because file times can be coarse. */
const POLLS_PER_READING = 10

/**
 * The file in GREENROOM_SECRET_FILE. When its content changes, the mesh takes the new secret.
 *
 * A machine remembers what the file last held. That tells a new secret from an outdated one, and from another mesh's.
 */
export class MountedSecret {
  /** The content at the last reading. */
  secret: Uint8Array
  readonly path: string
  readonly #paths: MeshPaths
  /** The id of the last content that this machine has dealt with. Undefined for a file that it has not used before. */
  #previous: string | undefined
  /** The file as it was before the last reading. */
  #info: { readonly ino: number; readonly ctimeMs: number } | undefined
  #polls = 0

  /** Returns undefined without the variable. @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE` */
  static async open(paths: MeshPaths): Promise<MountedSecret | undefined> {
    const path = givenSecretFile()
    if (path === undefined) return undefined
    const mount = new MountedSecret(path, paths, await readMounted(path))
    const marks = await Promise.all(mount.#markFiles.map(readLine))
    mount.#previous = marks.find((mark) => mark.startsWith(mount.#markPrefix))?.slice(mount.#markPrefix.length)
    return mount
  }

  private constructor(path: string, paths: MeshPaths, secret: Uint8Array) {
    this.path = path
    this.#paths = paths
    this.secret = secret
  }

  /**
   * Replaces the stored secret if the file has changed while no root ran here. That is no rotation, so a machine that is
   * given another mesh's secret takes none of its former members along.
   *
   * @returns false if a change is left to a running root
   * @throws GreenroomError `MESH_NAME_IN_USE` if the stored mesh has another secret, and has never used this file
   */
  async reconcile(): Promise<boolean> {
    const stored = await readStoredMesh(this.#paths)
    const { ledger, membership, hasConflict } = stored
    if (ledger === undefined) return true
    if (hasConflict || (this.#previous === undefined && !belongsTo(ledger, membership, this.secret)))
      throw nameInUse(this.#paths)
    if (!this.isNews(ledger)) return true
    if (await hasRunningRoots(this.#paths)) return false
    await this.#replace(stored, ledger)
    areaLog('discovery').warn(
      `${this.path} has changed, so this machine drops its stored secret of mesh '${ledger.mesh}' and uses the new one`,
    )
    return true
  }

  /** @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE` */
  async read(): Promise<void> {
    // The reading reports why it fails.
    const info = await stat(this.path).catch(() => undefined)
    const looksSame = info !== undefined && info.ino === this.#info?.ino && info.ctimeMs === this.#info.ctimeMs
    if (looksSame && ++this.#polls % POLLS_PER_READING !== 0) return
    this.secret = await readMounted(this.path)
    this.#info = info
  }

  /**
   * Whether the file has changed to a secret that the mesh should take. A former secret counts only if it replaces the
   * newest, as in a rollback, and no banned member knows it. Otherwise the file lags behind the mesh.
   */
  isNews(ledger: Ledger): boolean {
    if (this.#previous === undefined || this.#previous === secretIdOf(this.secret)) return false
    if (ledger.mayHaveLeaked(this.secret)) return false
    return this.#previous === secretIdOf(ledger.newest) || !ledger.hasHad(this.secret)
  }

  /** Records that the file's content has been dealt with. */
  async remember(): Promise<void> {
    const id = secretIdOf(this.secret)
    if (id === this.#previous) return
    this.#previous = id
    for (const file of this.#markFiles) await writeLine([file], this.#markPrefix + id)
  }

  /** The copies go first, so that a crash leaves no conflict between the two directories. */
  async #replace({ membership, copies }: StoredMesh, { mesh, banEntries: bans }: Ledger): Promise<void> {
    for (const folder of copies)
      for (const name of ['ledger.json', 'secret']) await rm(join(folder, name), { force: true })
    if (membership === undefined) return
    await saveMembership(this.#paths, { ...membership, secret: this.secret })
    await overwriteLedger(this.#paths.ledger, { ...newLedger(mesh, this.secret).content, bans })
  }

  /** Either directory may be unwritable, or outlive the other. */
  get #markFiles(): string[] {
    return [this.#paths.runtime, this.#paths.kept].map((folder) => join(folder, 'mounted'))
  }

  get #markPrefix(): string {
    return `${hash('sha256', this.path).slice(0, 16)} `
  }
}
