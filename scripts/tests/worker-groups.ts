// Importing the library takes longer than most files' tests, so test files share worker processes. This module finds
// the files that can. It reads the sources, so that no result depends on which files happen to meet in a worker.
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { registrationsOf } from './registrations.ts'

const NEEDS_OWN_PROCESS = [
  // These last as long as the process.
  /\bvi\.mock\(/,
  /\bsetFlagsFromString\(/,
  // This would count the timers that the library's modules still set for earlier files.
  /\bvi\.getTimerCount\(/,
  // A comment gives any other reason.
  /^\/\/ Isolated: /m,
]

/** A process never returns to real mesh time, so such files share only with each other. */
const SKIPS_MESH_TIME = /\bfakeClock\(\{ mesh: true/

/** As in `declare('order', …)`, whose function may pass the word on as the name of a kind. */
const FIRST_ARGUMENT = /(?<![.\w])\w+\(\s*'([\w-]+)'/g

const RELATIVE_IMPORT = /(?:^import (?!type )[^']*|^export [^'=(]* from |\bimport\()'(\.[^']+\.ts)'/gm

interface TestModule {
  readonly needsOwnProcess: boolean
  readonly skipsMeshTime: boolean
  readonly computesKind: boolean
  /** Such as `namespace shop`. */
  readonly names: readonly string[]
  /** The names that it may pass to a module that computes a kind. */
  readonly passedNames: readonly string[]
  /** The paths of the fixtures, support files and examples that it imports. */
  readonly imports: readonly string[]
}

interface Group {
  readonly files: string[]
  readonly skipsMeshTime: boolean
  /** Computed names can only be guessed, so these few files share only with each other. */
  readonly computesKind: boolean
  /** The module that registers each name, or null if either of two may. */
  readonly owners: Map<string, TestModule | null>
}

export interface WorkerGroups {
  /** The files of one list can run in one process, in any order. */
  readonly shared: string[][]
  /** Each of these needs a process of its own. */
  readonly isolated: string[]
}

/** @param files paths from `folder`, with forward slashes */
export function groupFiles(files: readonly string[], folder: string): WorkerGroups {
  const read = new Map<string, TestModule>()
  const groups: Group[] = []
  const isolated: string[] = []
  for (const file of files) {
    const modules = modulesOf(file, folder, read)
    if (modules.some((module) => module.needsOwnProcess)) isolated.push(file)
    else addFile(groupFor(modules, groups), file, modules)
  }
  return { shared: groups.map((group) => group.files), isolated }
}

/** The first group in which these modules can load. Adds one if there is none. */
function groupFor(modules: readonly TestModule[], groups: Group[]): Group {
  const skipsMeshTime = modules.some((module) => module.skipsMeshTime)
  const computesKind = modules.some((module) => module.computesKind)
  const fitting = groups.find(
    (group) => group.skipsMeshTime === skipsMeshTime && group.computesKind === computesKind && !clashes(modules, group),
  )
  if (fitting !== undefined) return fitting
  const group: Group = { files: [], skipsMeshTime, computesKind, owners: new Map() }
  groups.push(group)
  return group
}

function clashes(modules: readonly TestModule[], { owners }: Group): boolean {
  return ownersIn(modules).some(([name, module]) => owners.has(name) && owners.get(name) !== module)
}

/** Each name that a file's modules may register, with its module. */
function ownersIn(modules: readonly TestModule[]): (readonly [string, TestModule])[] {
  const passed = modules.flatMap((module) => module.passedNames)
  return modules.flatMap((module) =>
    module.names.concat(module.computesKind ? passed : []).map((name) => [name, module] as const),
  )
}

function addFile(group: Group, file: string, modules: readonly TestModule[]): void {
  group.files.push(file)
  for (const [name, module] of ownersIn(modules)) {
    const isShared = group.owners.has(name) && group.owners.get(name) !== module
    group.owners.set(name, isShared ? null : module)
  }
}

/** The file, and all that it imports apart from the library. */
function modulesOf(file: string, folder: string, read: Map<string, TestModule>): TestModule[] {
  const paths = new Set([file])
  for (const path of paths) {
    if (!read.has(path)) read.set(path, readModule(path, folder))
    for (const imported of read.get(path)!.imports) paths.add(imported)
  }
  return [...paths].map((path) => read.get(path)!)
}

function readModule(path: string, folder: string): TestModule {
  const text = readFileSync(join(folder, path), 'utf8')
  const { names, hasUnknownName, computesKind } = registrationsOf(path, text)
  const imports = [...text.matchAll(RELATIVE_IMPORT)]
    .map(([, specifier]) => posix.join(path, '..', specifier!))
    // A test may hold the text of a program, whose imports lead elsewhere.
    .filter((imported) => /^(test|examples|bench)\//.test(imported) && existsSync(join(folder, imported)))
  return {
    needsOwnProcess: hasUnknownName || NEEDS_OWN_PROCESS.some((pattern) => pattern.test(text)),
    skipsMeshTime: SKIPS_MESH_TIME.test(text),
    computesKind,
    names,
    passedNames: [...text.matchAll(FIRST_ARGUMENT)].map(([, word]) => `namespace ${word}`),
    imports,
  }
}
