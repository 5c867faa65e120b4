// Reads git's rules on a machine without git. It does not know which files were added by force, so those stay behind.
import { lstatSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import ignore, { type Ignore } from 'ignore'
import { ancestorsOf, isFile, isInside, isRepository } from './resolver.ts'

/** The rules of one work tree. Paths are real and absolute. */
export class IgnoreFiles {
  readonly #top: string
  readonly #rules: Ignore = ignore({ ignorecase: process.platform !== 'linux', allowRelativePaths: true })

  constructor(top: string) {
    this.#top = top
    this.#read(top, '.git/info/exclude')
  }

  ignores(path: string): boolean {
    this.#readDownTo(dirname(path))
    return this.#matches(path, lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true)
  }

  /** The topmost ignored paths in a folder, but not those in its submodules. */
  below(folder: string): string[] {
    this.#readDownTo(dirname(folder))
    return [...this.#walk(folder)]
  }

  *#walk(folder: string): Generator<string> {
    this.#read(folder)
    for (const entry of readdirSync(folder, { withFileTypes: true }).filter(({ name }) => name !== '.git')) {
      const path = join(folder, entry.name)
      if (this.#matches(path, entry.isDirectory())) yield path
      else if (entry.isDirectory() && !isRepository(path)) yield* this.#walk(path)
    }
  }

  #matches(path: string, isFolder: boolean): boolean {
    return this.#rules.ignores(this.#nameOf(path) + (isFolder ? '/' : ''))
  }

  #readDownTo(folder: string): void {
    for (const each of ancestorsOf(folder).toReversed()) if (isInside(each, this.#top)) this.#read(each)
  }

  /** Adds a file's patterns, each anchored in its folder. Later ones win, as deeper ones do in git. */
  #read(folder: string, name = '.gitignore'): void {
    if (!isFile(join(folder, name))) return
    const base = this.#nameOf(folder).replaceAll(/[\\[\]*?!#]/g, String.raw`\$&`)
    for (const line of new TextDecoder().decode(readFileSync(join(folder, name))).split(/\r?\n/)) {
      const [, not, pattern] = /^(?!#|\s*$)(!?)(.+)$/.exec(line) ?? []
      if (pattern === undefined) continue
      const isAnchored = pattern.trimEnd().slice(0, -1).includes('/')
      this.#rules.add(`${not}${base}/${isAnchored ? pattern.replace(/^\//, '') : `**/${pattern}`}`)
    }
  }

  #nameOf(path: string): string {
    return relative(this.#top, path).replaceAll(sep, '/')
  }
}
