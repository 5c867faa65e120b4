import { join, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Shipped } from '../../code/shipped.ts'
import { treeFolder } from '../../code/cache/layout.ts'
import { readStoredVersion } from '../../code/cache/stored-version.ts'
import { userPaths } from '../../code/user-paths.ts'

/** Translates between the files of shipped code in the store and the user's own paths. */
export class ShippedPaths {
  /** Puts the user's paths into a text. */
  readonly show: (text: string) => string
  readonly #shipped: Shipped
  /** The folder of the user's own files on this host, as a path and as a URL. */
  readonly #ownTree: readonly string[]
  /** The loaded files, by the path and the URL that are shown. They may be in either tree, or outside the store. */
  readonly #loaded = new Map<string, string>()

  constructor(shipped: Shipped) {
    this.#shipped = shipped
    this.show = userPaths(shipped)
    this.#ownTree = pathAndUrl((shipped.copy ?? treeFolder(shipped.store, shipped.version)) + sep)
  }

  addLoaded(file: string): void {
    for (const place of pathAndUrl(file)) this.#loaded.set(this.show(place), place)
  }

  /** Undoes {@link show} for one path or URL. This host may have another version at the user's path. */
  stored(shown: string): string {
    const loaded = this.#loaded.get(shown)
    if (loaded !== undefined) return loaded
    const tree = this.#ownTree.find((one) => shown.startsWith(this.show(one)))
    return tree === undefined ? shown : tree + shown.slice(this.show(tree).length)
  }

  /** The path and the URL of each stored file, loaded or not. */
  async list(): Promise<string[][]> {
    const { store, version, copy } = this.#shipped
    const { manifests } = await readStoredVersion(store, version)
    return manifests.flatMap(({ id, manifest }) =>
      manifest.files.map(({ path }) => pathAndUrl(join(copy ?? treeFolder(store, id), path))),
    )
  }
}

function pathAndUrl(file: string): string[] {
  return [file, pathToFileURL(file).href]
}
