import { readFileSync, realpathSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import jsTokens from 'js-tokens'
import { decodeLoosely } from '../../../../node/input/decode-text.ts'
import { fieldOf, isFile, packageNameOf, parseObject, stringsIn, type PackageJson } from '../resolver.ts'

/** A tsconfig.json, together with the own files that it extends. */
export class Tsconfig {
  /** Real paths. */
  readonly files = new Set<string>()
  /** The names of the packages that it extends. */
  readonly packages = new Set<string>()
  #baseUrl: string | undefined
  #aliases: { readonly paths: PackageJson; readonly folder: string } | undefined

  constructor(file: string) {
    this.#read(file)
  }

  /** The paths that `paths` and `baseUrl` give to a specifier. They may lack an extension. */
  pathsOf(specifier: string): string[] {
    const found: string[] = []
    for (const [alias, targets] of Object.entries(this.#aliases?.paths ?? {})) {
      const [start = '', end] = alias.split('*')
      const matches = end === undefined ? specifier === alias : specifier.startsWith(start) && specifier.endsWith(end)
      if (!matches) continue
      const middle = specifier.slice(start.length, specifier.length - (end?.length ?? 0))
      const base = this.#baseUrl ?? this.#aliases!.folder
      for (const target of stringsIn(targets)) found.push(resolve(base, target.split('*').join(middle)))
    }
    return this.#baseUrl === undefined ? found : [...found, join(this.#baseUrl, specifier)]
  }

  #read(path: string): void {
    const found = [path, `${path}.json`].find(isFile)
    const file = found && realpathSync.native(found)
    if (file === undefined || this.files.has(file)) return
    this.files.add(file)
    const folder = dirname(file)
    // The compiler reports a file that is not valid.
    const json = parseWithComments(decodeLoosely(readFileSync(file))) ?? {}
    for (const base of stringsIn(json.extends)) {
      if (base.startsWith('.')) this.#read(resolve(folder, base))
      else this.packages.add(packageNameOf(base))
    }
    const options = fieldOf(json, 'compilerOptions')
    if (typeof options.baseUrl === 'string') this.#baseUrl = resolve(folder, options.baseUrl)
    if ('paths' in options) this.#aliases = { paths: fieldOf(options, 'paths'), folder }
  }
}

/** Also allows trailing commas. */
function parseWithComments(text: string): PackageJson | undefined {
  const tokens = [...jsTokens(text)]
    .filter(({ type }) => !/Comment|WhiteSpace|LineTerminator/.test(type))
    .map(({ value }) => value)
  return parseObject(tokens.filter((token, at) => token !== ',' || !/^[\]}]/.test(tokens[at + 1] ?? '')).join(''))
}
