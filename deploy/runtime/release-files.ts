import { join } from 'node:path'
import type { CodeStore } from '../../features/code/cache/code-store.ts'
import { type CopySpec, isWithin } from '../../features/code/copies/copy-spec.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { KeptAsset } from '../preload/messages.ts'
import { projectFolder } from '../process/instance-environment.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { type DeploymentRecord, type Release, readyReleasesOf, releasesOf, runKey } from '../records/deployment.ts'

/** A command of `exec`, which runs in the working copy of a release. */
export interface CopyUser {
  /** Never rejects. */
  readonly ended: Promise<unknown>
  cancel(why: string): void
}

/** The working copies of one deployment's releases. A method that returns sentences has them for the user. */
export class ReleaseFiles {
  readonly #store: CodeStore
  readonly #name: string
  readonly #record: () => DeploymentRecord | undefined
  /** The calls of peers bound their number. */
  readonly #users = new Map<CopyUser, Release>()

  /** @param record returns the deployment's record as it is at the time */
  constructor(store: CodeStore, name: string, record: () => DeploymentRecord | undefined) {
    this.#store = store
    this.#name = name
    this.#record = record
  }

  /** Whether the host has recorded it, which it does once a release has started here or on a peer. */
  isKept({ id }: Release): boolean {
    return releasesOf(this.#record()).some((kept) => kept.id === id)
  }

  shipped(release: Release): ReleaseContext['shipped'] {
    const { version, project, sentWith } = release
    const { folder, copies } = this.#store
    return { version, store: folder, project, sentWith, copy: copies.folderOf(this.#copyOf(release)) }
  }

  /** Makes sure that a release's code can run and is on the disk, while the old release still serves. */
  async prepareTakeover(release: Release, replaced: Release | undefined): Promise<void> {
    await this.#store.check(release.version)
    this.#requireSupported(release)
    await this.#store.flush(release.version)
    await this.#store.copies.prepare(this.#copyOf(release), replaced && this.#copyOf(replaced))
  }

  /** Makes sure that the working copy is there. */
  async prepare(release: Release): Promise<void> {
    this.#requireSupported(release)
    await this.#store.copies.prepare(this.#copyOf(release))
  }

  /** Adds the files of `--assets` to the working copy, and returns them. */
  async keepAssets(context: ReleaseContext): Promise<KeptAsset[]> {
    const { release, hasServed } = context
    const kept = releasesOf(this.#record())
    // A rollback may return to a release from before the flag, and the pages of later ones are still open.
    const folders = [release, ...(hasServed ? kept : [])].find(hasAssets)?.settings?.assets ?? []
    if (folders.length === 0) return []
    const others = kept.map((other) => this.#copyOf(other))
    const paths = await this.#store.copies.keepAssets(this.#copyOf(release), folders, others)
    return paths.map((path) => ({
      path: path.slice(folders.find((folder) => isWithin(path, [folder]))!.length + 1),
      file: join(projectFolder(context), path),
    }))
  }

  async warnOfVanishingAssets(old: Release, next: Release): Promise<string[]> {
    const servesPages = next.start !== undefined && next.settings?.port !== undefined
    if (!servesPages || [old, next].some(hasAssets) || old.version === next.version) return []
    const folders = await this.#store.copies.vanishingAssets(this.#copyOf(old), this.#copyOf(next))
    const risk = 'pages that are open can no longer load the hashed files of the old version'
    const cure = `deploy with --assets ${folders.join()} to keep them, or with --no-assets if no page loads them`
    return folders.length === 0 ? [] : [`${risk}: ${cure}`]
  }

  async wouldHide(running: Release | undefined, next: Release): Promise<string[]> {
    return await this.#store.copies.wouldHide(running && this.#copyOf(running), this.#copyOf(next))
  }

  /** Retires the copy of a release that has stopped, unless a command still runs there. */
  async retire(old: Release, next: Release): Promise<string[]> {
    if (this.#users.values().some(({ id }) => id === old.id)) return []
    return await this.#store.copies.leftBehind(this.#copyOf(old), this.#copyOf(next))
  }

  async removeUnused(): Promise<string[]> {
    const kept = [...readyReleasesOf(this.#record()), ...this.#users.values()]
    return await this.#store.copies.keepOnly(
      this.#name,
      kept.map((release) => this.#copyOf(release)),
    )
  }

  /** Keeps a release's copy through later rollouts. Resolves when its user has ended. */
  async keepFor(release: Release, user: CopyUser): Promise<void> {
    this.#users.set(user, release)
    await user.ended
    this.#users.delete(user)
  }

  async endUsers(why: string): Promise<void> {
    const users = [...this.#users.keys()]
    for (const user of users) user.cancel(why)
    await Promise.all(users.map(async ({ ended }) => await ended))
  }

  #requireSupported({ version }: Release): void {
    this.#store.requireSupported(version, `version ${shortVersion(version)} of ${this.#name}`)
  }

  #copyOf(release: Release): CopySpec {
    const { version, root = '', settings, start } = release
    // A build in the start script would remove files that the running release serves.
    const variant = start?.before === undefined ? undefined : runKey(release)
    // The user may have taken a path off the list since the release of a rollback.
    const discard = release.origin === undefined ? settings?.discard : undefined
    return { name: this.#name, version, root, persist: settings?.persist ?? [], discard, variant }
  }
}

/** Whether `--assets` or `--no-assets` was given. */
function hasAssets({ settings }: Release): boolean {
  return settings?.assets !== undefined
}
