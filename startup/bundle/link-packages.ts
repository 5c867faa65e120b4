// Links installed packages into one script, in which each module is a generator. Its first step publishes a function that
// reads its exports, and its second step runs its code. So cycles, hoisting and the order of evaluation work as they do in Node.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire, isBuiltin, registerHooks } from 'node:module'
import { relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Script } from 'node:vm'
import { type Edit, edited, toAscii } from './edit-code.ts'
import { checksumOf } from './file-checksums.ts'
import { findPackage, type Header, type LinkedPackage, versionOf } from './installed-packages.ts'
import { DEFAULT_FUNCTION, type Imported, type ModuleSource, readModule, replaceUse } from './read-module.ts'

/** The names that the bundle imports, by specifier. `*` is the namespace. */
export type Entries = Readonly<Record<string, readonly string[]>>

interface Package extends LinkedPackage {
  readonly index: number
  readonly folder: string
}

interface Module {
  readonly index: number
  readonly url: string
  readonly owner: Package
  /** The path from its package's folder, or the name of a built-in module. */
  readonly file: string
  /** For an ES module. */
  source?: ModuleSource
  /** The code of a CommonJS module that is linked. Node loads a module that has neither. */
  commonJs?: string
  readonly targets: Map<string, Module>
  /** Expressions for the exports that are used. */
  readonly used: Map<string, string>
}

/** The module that declares an export, and its name there. */
type Origin = readonly [module: Module, name: string]

/** CommonJS packages that every start needs, and that keep no state to share. Through Node they cost 8% of a start. */
const COMMON_JS = new Set(['debug', 'ms', 'hashlru', 'is-electron', '@chainsafe/as-chacha20poly1305'])

/**
 * Runs the modules of the script. Each entry of `$grModules` has the indices of a module's imports, and its body as a
 * generator. The body's first step declares its exports, and its second step runs its code. Every name begins with
 * `$gr`, so that no module shadows it.
 */
const RUNTIME = `
// By module: a function that reads its exports, its running generator, whether it has started, and its error.
const $gr = []
const $grSteps = []
const $grHasStarted = []
const $grErrors = new Map()

// All exports are declared before any code runs, because the modules of a cycle use each other's functions.
function $grLoad(index) {
  $grLink(index)
  $grRun(index)
}

function $grLink(index) {
  if ($grSteps[index]) return
  const [imports, body] = $grModules[index]
  $grSteps[index] = body()
  $grSteps[index].next()
  imports.forEach($grLink)
}

function $grRun(index) {
  if ($grErrors.has(index)) throw $grErrors.get(index)
  if ($grHasStarted[index]) return
  $grHasStarted[index] = true
  try {
    const [imports] = $grModules[index]
    imports.forEach($grRun)
    $grSteps[index].next()
  } catch (error) {
    $grFail(index, error)
    throw error
  }
}

// Remembers an error for a module, and for the importers that have started, as those in its cycle have.
function $grFail(index, error) {
  if ($grErrors.has(index)) return
  $grErrors.set(index, error)
  for (const [importer, [imports]] of $grModules.entries())
    if ($grHasStarted[importer] && imports.includes(index)) $grFail(importer, error)
}

// Stands for a dynamic import, which never runs a module at once.
async function $grLater(index, namespace) {
  await null
  $grLoad(index)
  return namespace()
}

function $grNamespace(getters) {
  Object.setPrototypeOf(getters, null)
  Object.defineProperty(getters, Symbol.toStringTag, { value: 'Module' })
  return Object.seal(getters)
}

// Keeps a call of a live import from having a 'this'.
function $grUnbound(imported) {
  return imported
}`

/**
 * Returns a {@link Header} and a script, which evaluates to a `LinkedScript`.
 *
 * @param bundle the folder from which the entries are resolved
 * @throws Error if a module needs more than a function can offer
 */
export function linkPackages(bundle: string, entries: Entries): string {
  const linker = new Linker(bundle)
  const code = toAscii(linker.link(entries))
  // This also finds a declaration that shadows an import which had to be replaced.
  new Script(code)
  const packages = [...linker.packages.values()].map(({ name, version, imports, files }) => ({
    name,
    version,
    imports,
    files,
  }))
  const hash = createHash('sha256').update(code).digest('hex').slice(0, 16)
  return `//${toAscii(JSON.stringify({ packages, hash } satisfies Header))}\n${code}`
}

class Linker {
  /** By folder. */
  readonly packages = new Map<string, Package>()
  /** By URL. */
  readonly #modules = new Map<string, Module>()
  readonly #root: Module

  constructor(bundle: string) {
    const owner = { name: 'greenroom', version: '', imports: [], files: {}, index: 0, folder: bundle }
    this.packages.set(bundle, owner)
    this.#root = this.#add(pathToFileURL(`${bundle}/`).href, owner, '')
  }

  link(entries: Entries): string {
    for (const specifier of Object.keys(entries)) this.#resolve(this.#root, specifier)
    const loaders = Object.entries(entries).map(([from, names]) => {
      const values = names.map((name) => `${quote(name)}:${use(originOf(this.#root, { from, name }))}`)
      return `${quote(from)}:()=>($grLoad(${this.#root.targets.get(from)!.index}),{${values.join()}})`
    })
    const modules = [...this.#modules.values()]
    // Every module runs, whatever its package says in `sideEffects`. The bodies decide which exports are used.
    const bodies = modules.map(bodyOf)
    const list = modules.map((module) => {
      const { index, owner, file, source, used } = module
      const imports = new Set(importsOf(module).map((one) => one.index))
      // A getter for each export would make the compiled code a third larger.
      const cases = [...used.values()].map((value, i) => `case ${i}:return ${value};`).join('')
      return `// ${owner.name} ${file}\n[[${[...imports].join()}],function*(){${source ? '"use strict";' : ''}$gr[${index}]=$grName=>{switch($grName){${cases}}};${bodies[index]}\n}]`
    })
    return `(function($grRequire,$grUrl,$grLeft,$grImport){${RUNTIME}\nconst $grModules=[\n${list.join(',\n')}]\nreturn{${loaders.join()}}})`
  }

  /** @param resolved the file, if `require` has found it */
  #resolve(from: Module, specifier: string, resolved = specifier): void {
    const owner = /^[.#]/.test(specifier) || isBuiltin(specifier) ? from.owner : this.#package(from.owner, specifier)
    const { url, format } = resolveFrom(from.url, resolved)
    from.targets.set(specifier, this.#modules.get(url) ?? this.#read(url, format, owner))
  }

  #package(importer: Package, specifier: string): Package {
    const name = /^(@[^/]+\/)?[^/]+/.exec(specifier)![0]
    const folder = findPackage(importer.folder, name)
    if (folder === undefined) throw new Error(`${name} is not in node_modules`)
    const found = this.packages.getOrInsertComputed(folder, () => {
      const files = { 'package.json': checksumOf(`${folder}/package.json`)! }
      return { name, version: versionOf(folder), imports: [], files, index: this.packages.size, folder }
    })
    if (!importer.imports.includes(found.index)) importer.imports.push(found.index)
    return found
  }

  #read(url: string, format: unknown, owner: Package): Module {
    if (isBuiltin(url)) return this.#add(url, this.#root.owner, url)
    const module = this.#add(url, owner, relative(owner.folder, fileURLToPath(url)).replaceAll('\\', '/'))
    // Before the file is read, so that a change meanwhile counts as a difference.
    owner.files[module.file] = checksumOf(fileURLToPath(url))!
    if (format !== 'module') return COMMON_JS.has(owner.name) ? this.#readCommonJs(module) : module
    try {
      module.source = readModule(readFileSync(new URL(url), 'utf8'))
      checkLinkable(module.source)
    } catch (cause) {
      throw new Error(`${owner.name}/${module.file}: ${(cause as Error).message}`, { cause })
    }
    for (const from of module.source.requests) this.#resolve(module, from)
    for (const { from } of module.source.lazy) this.#resolve(module, from!)
    return module
  }

  #readCommonJs(module: Module): Module {
    const code = readFileSync(new URL(module.url), 'utf8')
    if (!/\.c?js$/.test(module.url) || /__dirname|__filename|\brequire\.|\bimport\(/.test(code)) return module
    module.commonJs = code
    for (const [, specifier = ''] of code.matchAll(/\brequire\(['"]([^'"]+)['"]\)/g)) {
      const file = isBuiltin(specifier) ? undefined : tryResolve(module.url, specifier)
      if (file !== undefined) this.#resolve(module, specifier, pathToFileURL(file).href)
    }
    return module
  }

  #add(url: string, owner: Package, file: string): Module {
    const module = { index: this.#modules.size, url, owner, file, targets: new Map(), used: new Map() }
    this.#modules.set(url, module)
    return module
  }
}

/** @throws Error if the module needs Node's loader while it runs */
function checkLinkable({ code, metas, lazy }: ModuleSource): void {
  const needs = [...metas, ...lazy.filter(({ from }) => from === undefined)]
    .map(({ start, end }) => code.slice(start, end))
    .find((text) => text !== 'import.meta.url')
  if (needs !== undefined) throw new Error(`it uses ${needs}`)
}

/** Asks Node's own resolver. Only a hook can choose the importer, so this needs a thread of its own. */
function resolveFrom(parentURL: string, specifier: string): { readonly url: string; readonly format?: unknown } {
  let found = { url: '' }
  const hooks = registerHooks({
    resolve: (_, context, next) => {
      found = next(specifier, { ...context, parentURL })
      return found
    },
  })
  try {
    import.meta.resolve(specifier)
    return found
  } finally {
    hooks.deregister()
  }
}

/** An optional package may be missing. */
function tryResolve(parentURL: string, specifier: string): string | undefined {
  try {
    return createRequire(parentURL).resolve(specifier)
  } catch {
    return undefined
  }
}

function originOf(importer: Module, { from, name }: Imported): Origin {
  const target = importer.targets.get(from)!
  const origins = name === '*' ? [[target, name] as const] : findExports(target, name, new Set())
  if (origins.length === 0) throw new Error(`${from} does not export ${name}`)
  if (origins.length > 1) throw new Error(`${from} has conflicting star exports for ${name}`)
  return origins[0]!
}

/** The different bindings that a module exports under a name. With more than one, the name is ambiguous. */
function findExports(module: Module, name: string, seen: Set<Module>): Origin[] {
  if (module.source === undefined) return [[module, name]]
  const { exports, imports } = module.source
  const own = exports.get(name)
  const imported = typeof own === 'string' ? imports.get(own) : own
  if (own !== undefined) return [imported === undefined ? [module, name] : originOf(module, imported)]
  if (name === 'default' || seen.has(module)) return []
  seen.add(module)
  const origins = starsOf(module).flatMap((star) => findExports(star, name, seen))
  const bindings = new Map(origins.map((origin) => [`${origin[0].index} ${localOf(origin)}`, origin]))
  // Versions of V8 differ on whether two exports of one namespace conflict.
  if (origins.length > bindings.size && origins.some((origin) => origin[1] === '*'))
    throw new Error(`${module.owner.name} has two star exports of the namespace ${name}`)
  return [...bindings.values()]
}

/** An export's name inside its module. */
function localOf([{ source }, name]: Origin): string {
  return (source?.exports.get(name) as string | undefined) ?? name
}

function starsOf({ source, targets, owner }: Module): Module[] {
  const stars = source!.stars.map((from) => targets.get(from)!)
  if (stars.some((star) => star.source === undefined)) throw new Error(`${owner.name} has an export * from CommonJS`)
  return stars
}

/** Returns an expression for an export, and makes its module publish it. */
function use([module, name]: Origin): string {
  if (!module.used.has(name)) {
    // Set first, because a namespace may contain itself.
    module.used.set(name, '')
    module.used.set(name, valueOf(module, name))
  }
  return `$gr[${module.index}](${[...module.used.keys()].indexOf(name)})`
}

function valueOf(module: Module, name: string): string {
  const { source, commonJs, owner, file } = module
  if (source !== undefined) return name === '*' ? namespaceOf(module) : localOf([module, name])
  if (commonJs === undefined)
    return name === '*' ? `$grImport(${owner.index},${quote(file)})` : `$grAll[${quote(name)}]`
  // Only Node knows which names its lexer finds.
  if (name === '*') throw new Error(`${owner.name} is CommonJS, and is imported as a namespace`)
  return name === 'default' ? '$grCjs.exports' : `$grCjs.exports[${quote(name)}]`
}

/** As in Node, a namespace leaves out ambiguous names. */
function namespaceOf(module: Module): string {
  const names = [...reachable(module, starsOf).add(module)].flatMap(({ source }) => [...source!.exports.keys()])
  const values = [...new Set(names)].toSorted().flatMap((name): [string, string][] => {
    const origins = findExports(module, name, new Set())
    return origins.length === 1 ? [[name, use(origins[0]!)]] : []
  })
  return `$gr[${module.index}].all??=$grNamespace(${getters(new Map(values))})`
}

function bodyOf(module: Module): string {
  const { source, commonJs, owner, file } = module
  if (source !== undefined) return moduleBody(module, source)
  if (commonJs !== undefined) return commonJsBody(module)
  return module.index === 0 ? '' : `yield;const $grAll=$grRequire(${owner.index},${quote(file)})`
}

function moduleBody(module: Module, source: ModuleSource): string {
  // Node refuses a broken re-export even if nothing uses it.
  for (const exported of source.exports.values()) if (typeof exported !== 'string') originOf(module, exported)
  const { copies, live } = bindImports(module, source)
  const hoisted = [
    live.size > 0 ? `const $grLive=${getters(live)};` : '',
    source.exports.get('default') === DEFAULT_FUNCTION
      ? `Object.defineProperty(${DEFAULT_FUNCTION},"name",{value:"default"});`
      : '',
  ]
  return `${hoisted.join('')}yield;${copies.join('')}${edited(source.code, editsOf(module, source, live))}`
}

/** Sorts a module's imports into declarations of copies, and expressions that are read at each use. */
function bindImports(module: Module, source: ModuleSource): { copies: string[]; live: Map<string, string> } {
  const cycle = reachable(module, importsOf).has(module)
  const copies: string[] = []
  const live = new Map<string, string>()
  for (const [local, imported] of source.imports) {
    const origin = originOf(module, imported)
    const changes = origin[0].source?.changing.has(localOf(origin)) === true
    // A copy is faster, but in a cycle a function may run before its module has made the copies.
    const mayBeEarly =
      cycle && (!source.declared.has(local) || reachable(module.targets.get(imported.from)!, importsOf).has(module))
    if (!changes && !mayBeEarly) copies.push(`const ${local}=${use(origin)};`)
    else live.set(local, use(origin))
  }
  return { copies, live }
}

function editsOf({ owner, file, targets }: Module, source: ModuleSource, live: ReadonlyMap<string, string>): Edit[] {
  // Comments and indents are most of the text, which every process keeps in memory.
  const gaps = source.gaps.map((gap) => {
    const hasLineBreak = /[\n\r\u2028\u2029]/.test(source.code.slice(gap.start, gap.end))
    return { ...gap, text: hasLineBreak ? '\n' : ' ' }
  })
  const urls = source.metas.map((meta) => ({ ...meta, text: `$grUrl(${owner.index},${quote(file)})` }))
  const uses = source.uses
    .filter(({ name }) => live.has(name))
    .map((one) => replaceUse(one, one.kind === 'called' ? `$grUnbound($grLive.${one.name})` : `$grLive.${one.name}`))
  const lazy = source.lazy.map(({ from, start, end }) => {
    const target = targets.get(from!)!
    return { start, end, text: `$grLater(${target.index},()=>${use([target, '*'])})` }
  })
  return [...source.edits, ...gaps, ...urls, ...uses, ...lazy]
}

/** Its `require` runs the linked modules, and leaves all others to Node. */
function commonJsBody({ commonJs, targets, owner, file }: Module): string {
  const cases = [...targets]
    .filter(([, target]) => target.source ?? target.commonJs)
    .map(
      ([id, target]) =>
        `case${quote(id)}:$grLoad(${target.index});return ${use([target, target.source ? '*' : 'default'])};`,
    )
  const require = `id=>{switch(id){${cases.join('')}}return $grLeft(${owner.index},${quote(file)},id)}`
  return `const $grCjs={exports:{}};yield;(function(exports,require,module){${commonJs}\n}).call($grCjs.exports,$grCjs.exports,${require},$grCjs)`
}

function importsOf({ source, targets }: Module): Module[] {
  return source?.requests.map((from) => targets.get(from)!) ?? []
}

function reachable(from: Module, next: (module: Module) => Module[]): Set<Module> {
  const found = new Set(next(from))
  for (const module of found) for (const one of next(module)) found.add(one)
  return found
}

function getters(values: ReadonlyMap<string, string>): string {
  return `{${[...values].map(([name, value]) => `get${quote(name)}(){return ${value}}`).join()}}`
}

function quote(text: string): string {
  return JSON.stringify(text)
}
