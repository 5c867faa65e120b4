import { realpathSync } from 'node:fs'
import { basename, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { LimitExceeded } from '../../../node/errors/errors.ts'
import { moduleName } from '../../../nursery/placement/module-name.ts'
import { MAX_MODULE_NAME } from '../../../nursery/placement/spawn-protocol.ts'
import type { ExposedModule } from '../../../rpc/functions/exposed.ts'
import { isInstalled, Resolver } from '../../code/scan/resolver.ts'
import { type FileCopy, MAX_COMPARED_FILES } from './builtins.ts'
import { isCompared, readSource, type Source } from './read-source.ts'

export interface OwnFile {
  /** Its real path here. */
  readonly path: string
  readonly editedAt: number
  readonly copy: FileCopy
}

/** An owner's modules. Each file is read once, because a later edit does not change what this program has loaded. */
export class OwnCopies {
  readonly #resolver = new Resolver()
  readonly #sources = new Map<string, Source>()
  readonly #modules = new Map<string, Promise<OwnFile[]>>()

  /** The module and the user's files that it imports. None for a module of greenroom. @throws if one cannot be read */
  async filesOf(module: ExposedModule): Promise<OwnFile[]> {
    try {
      return await this.#modules.getOrInsertComputed(module.url, async () => await this.#scan(module))
    } catch (error) {
      this.#modules.delete(module.url)
      throw error
    }
  }

  async #scan(module: ExposedModule): Promise<OwnFile[]> {
    const resolver = this.#resolver
    const entry = realpathSync.native(fileURLToPath(module.url))
    if (resolver.isLibrary(entry)) return []
    const files: OwnFile[] = []
    const found = new Map<string, FileCopy['via']>([[entry, undefined]])
    for (const [path, via] of found) {
      if (found.size > MAX_COMPARED_FILES)
        throw new LimitExceeded(
          'MAX_COMPARED_FILES',
          `it imports more than ${MAX_COMPARED_FILES} files: set staleCode: 'allow'`,
        )
      const source = this.#sources.get(path) ?? (await readSource(path))
      this.#sources.set(path, source)
      const name = via === undefined ? moduleName(module).name : this.#nameOf(path)
      const from = files.push({ path, editedAt: source.editedAt, copy: { name, digest: source.digest, via } }) - 1
      for (const each of source.imports) {
        const file = resolver.fileOf(each, path)
        if (file === undefined || found.has(file) || !isCompared(file) || resolver.isLibrary(file)) continue
        if (!isInstalled(file) || installedPackageOf(file) === installedPackageOf(entry))
          found.set(file, { from, ...each })
      }
    }
    return files
  }

  #nameOf(file: string): string {
    const folder = this.#resolver.scopeOf(file)
    if (folder === undefined) return basename(file)
    const { name } = this.#resolver.packageIn(folder)!
    return [typeof name === 'string' ? name : '.', ...relative(folder, file).split(sep)]
      .join('/')
      .slice(-MAX_MODULE_NAME)
  }
}

function installedPackageOf(file: string): string | undefined {
  return /^.*[/\\]node_modules[/\\](@[^/\\]+[/\\])?[^/\\]+/.exec(file)?.[0]
}
