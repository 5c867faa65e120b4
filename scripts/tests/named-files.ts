// Tests name files in imports, URLs, commands and the texts of programs. So this looks for anything that reads as a path.
import { posix } from 'node:path'
import { isSource } from './areas.ts'

/** A word with a slash or a dot, unless it is part of a glob. */
const PATH = /(?<![\w./*-])[\w-]*[./][\w./-]*(?![\w./*-])/g
/** A folder as an argument of its own, as in `join(root, 'examples', name)`. */
const BARE_FOLDER = /(?<=')(?:docs|examples|fixtures)(?=')/g
/** What leads to the project's folder, or to that of the installed package. */
const WAY_TO_PROJECT = /^(.*node_modules\/greenroom\/|(\.*\/)+)/

/** Finds the files of a checkout that a piece of code names. */
export class NamedFiles {
  /** Each file by its path. Those that are no sources are also listed under each folder above them. */
  readonly #byPath = new Map<string, string[]>()
  /** Files that are no sources, by their last name. */
  readonly #byName: Map<string, string[]>

  constructor(paths: readonly string[]) {
    const others = paths.filter((path) => !isSource(path))
    this.#byName = Map.groupBy(others, (path) => posix.basename(path))
    for (const path of paths) this.#byPath.set(path, [path])
    for (const path of others.filter((other) => !/^test\/.*\.test\.ts$/.test(other))) this.#addToFolders(path)
  }

  /** The files that the code of `file` names. A folder stands for all in it, as in `fixtures/${name}.ts`. */
  in(file: string, code: string): string[] {
    const words = new Set([...(code.match(PATH) ?? []), ...(code.match(BARE_FOLDER) ?? [])])
    return [...words].filter((word) => /\w/.test(word)).flatMap((word) => this.#resolve(file, word))
  }

  #resolve(file: string, word: string): string[] {
    const path = word.replace(/\/([\w-]*-)?$/, '')
    const fromProject = path.replace(WAY_TO_PROJECT, '')
    const beside = this.#byPath.get(posix.join(file, '..', path))
    if (beside !== undefined || isSource(file)) return beside ?? []
    return this.#byPath.get(fromProject) ?? this.#endingIn(fromProject)
  }

  /** Fixtures and pages whose folder a function of the support adds. */
  #endingIn(end: string): string[] {
    const paths = this.#byName.get(posix.basename(end)) ?? []
    return paths.filter((path) => path.endsWith(`/${end}`) && (end.includes('/') || path.startsWith('docs/')))
  }

  #addToFolders(path: string): void {
    for (let folder = posix.dirname(path); folder !== '.' && folder !== 'test'; folder = posix.dirname(folder)) {
      this.#byPath.getOrInsert(folder, []).push(path)
    }
  }
}
