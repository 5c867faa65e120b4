import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  type Area,
  areaOfSource,
  AREAS,
  concernsEcosystem,
  isCore,
  isSource,
  READ_ALL_FILES,
  READ_ALL_SOURCES,
} from './areas.ts'
import { listFiles } from './checkout.ts'
import { NamedFiles } from './named-files.ts'
import { tierOf } from './tiers.ts'

/** These run before every test file. */
const SETUP = ['test/support/global-setup.ts', 'test/support/file-setup.ts']
const CODE = /\.[cm]?[jt]sx?$/
/** Lines of comments, and imports of types. */
const NEVER_RUNS = /^ *(\/\/|\/?\*[* ]).*|^import type [^']*'.*/gm

interface Content {
  readonly hash: string
  /** The files that it names. */
  readonly named: readonly string[]
  /** The areas whose words it has. */
  readonly areas: readonly Area[]
}

/**
 * The files that can change a test file's result:
 *
 * - the core, of which the ecosystem tier takes only a part;
 * - the test file, the support, fixtures, examples and pages that it names, and those that they name in turn;
 * - the sources of its own areas, and of each area whose sources or words are in those files;
 * - the files of other areas that these sources import.
 *
 * An instance reads each file once, so it does not see later changes.
 */
export class Inputs {
  readonly #folder: string
  readonly #existing: ReadonlySet<string>
  readonly #core: ReadonlySet<string>
  readonly #ecosystemCore: ReadonlySet<string>
  readonly #outsideCore: readonly string[]
  readonly #named: NamedFiles
  readonly #contents = new Map<string, Content>()
  readonly #byArea = new Map<Area, readonly string[]>()
  readonly #byTest = new Map<string, ReadonlySet<string>>()

  /** @param changed the paths that {@link affectedBy} will get, since some of them may no longer exist */
  constructor(folder: string, changed: readonly string[] = []) {
    this.#folder = folder
    this.#existing = new Set(listFiles(folder))
    const paths = [...this.#existing.union(new Set(changed))]
    this.#core = new Set(paths.filter(isCore))
    this.#ecosystemCore = new Set([...this.#core].filter(concernsEcosystem))
    this.#outsideCore = paths.filter((path) => !this.#core.has(path))
    this.#named = new NamedFiles(paths)
  }

  /** The tests that have one of the changed files among their inputs. */
  affectedBy(changed: readonly string[], tests: readonly string[]): string[] {
    return tests.filter((test) => changed.some((path) => this.#coreOf(test).has(path) || this.#of(test).has(path)))
  }

  /** For each test, a hash of the paths and contents of its inputs. */
  fingerprints(tests: readonly string[]): Record<string, string> {
    const cores = new Map([this.#core, this.#ecosystemCore].map((core) => [core, this.#hashOf(core)]))
    const fingerprint = (test: string): string =>
      hash('sha256', cores.get(this.#coreOf(test))! + this.#hashOf(this.#of(test))).slice(0, 16)
    return Object.fromEntries(tests.map((test) => [test, fingerprint(test)]))
  }

  #coreOf(test: string): ReadonlySet<string> {
    return tierOf(test) === 'ecosystem' ? this.#ecosystemCore : this.#core
  }

  /** A test's inputs outside the core. */
  #of(test: string): ReadonlySet<string> {
    if (!this.#byTest.has(test)) this.#byTest.set(test, new Set(this.#find(test)))
    return this.#byTest.get(test)!
  }

  #find(test: string): readonly string[] {
    const isIn = (parts: readonly string[]): boolean => parts.some((part) => test.includes(part))
    if (isIn(READ_ALL_FILES)) return this.#outsideCore
    const files = this.#reach([test, ...SETUP], (path) => !isSource(path))
    const used = new Set(files.flatMap((path) => areaOfSource(path) ?? this.#read(path).areas))
    const areas = Object.values(AREAS).filter((area) => used.has(area) || isIn(area.tests) || isIn(READ_ALL_SOURCES))
    return files.concat(...areas.map((area) => this.#sourcesOf(area)))
  }

  /** An area's sources, and what they import. In `cli/` only the features' commands count, since the rest lists all areas. */
  #sourcesOf(area: Area): readonly string[] {
    if (!this.#byArea.has(area)) {
      const sources = this.#outsideCore.filter((path) => areaOfSource(path) === area)
      this.#byArea.set(
        area,
        this.#reach(sources, (path) => !path.startsWith('cli/') || /^cli\/(durable|deploy|features)\//.test(path)),
      )
    }
    return this.#byArea.get(area)!
  }

  /** These files, and all outside the core that they lead to by way of followed files. */
  #reach(first: readonly string[], isFollowed: (path: string) => boolean): string[] {
    const reached = new Set(first)
    for (const path of reached) {
      if (!isFollowed(path)) continue
      for (const named of this.#read(path).named) if (!this.#core.has(named)) reached.add(named)
    }
    return [...reached]
  }

  #hashOf(paths: Iterable<string>): string {
    return hash(
      'sha256',
      [...paths]
        .toSorted()
        .map((path) => `${path}\0${this.#read(path).hash}`)
        .join('\0'),
    )
  }

  #read(path: string): Content {
    if (!this.#contents.has(path)) {
      const bytes = this.#existing.has(path) ? readFileSync(join(this.#folder, path)) : ''
      const text = this.#core.has(path) ? '' : bytes.toString().replace(NEVER_RUNS, '')
      this.#contents.set(path, {
        hash: hash('sha256', bytes),
        named: CODE.test(path) ? this.#named.in(path, text) : [],
        areas: Object.values(AREAS).filter(({ words }) => words?.test(text)),
      })
    }
    return this.#contents.get(path)!
  }
}
