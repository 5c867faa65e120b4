// Links installed packages into one script, in which each module is a generator. Its first step publishes a function that
// reads its exports, and its second step runs its code. So cycles, hoisting and the order of evaluation work as they do in Node.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire, isBuiltin, registerHooks } from 'node:module'
import { relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Script } from 'node:vm'
import { edited, toAscii } from './edit-code.ts'
import { findPackage, type Header, type LinkedPackage, manifestOf, stampOf } from './installed-packages.ts'
import { type Imported, type ModuleSource, readModule } from './read-module.ts'

/** The names that the bundle imports, by specifier. `*` is the namespace. */
export type Entries = Readonly<Record<string, readonly string[]>>

interface Package extends LinkedPackage {
  readonly index: number
  readonly folder: string
  readonly isPure: boolean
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
  /** Undefined while nothing needs the module. */
  body?: string
}

/** The module that declares an export, and its name there. */
type Origin = readonly [module: Module, name: string]

/** CommonJS packages that every start needs, and that keep no state to share. Through Node they cost 8% of a start. */
const COMMON_JS = new Set(['debug', 'ms', 'hashlru', 'is-electron', '@chainsafe/as-chacha20poly1305'])

const RUNTIME = `const $gr=[],$grSteps=[],$grRan=[]
function $grLink(i){if($grSteps[i])return;const[deps,body]=$grModules[i];($grSteps[i]=body?.()??[].values()).next();deps.forEach($grLink)}
function $grRun(i){if($grRan[i])return;$grRan[i]=true;$grModules[i][0].forEach($grRun);$grSteps[i].next()}
function $grLoad(i){$grLink(i);$grRun(i)}`

/**
 * Returns a {@link Header} and a script, which evaluates to a `LinkedScript`.
 *
 * @param bundle the folder from which the entries are resolved
 * @throws Error if a module needs more than a function can offer
 */
export function linkPackages(bundle: string, entries: Entries, isLocal: boolean): string {
  const linker = new Linker(bundle, isLocal)
  const code = toAscii(linker.link(entries))
  // This also finds a declaration that shadows an import which had to be replaced.
  void new Script(code)
  const packages = [...linker.packages.values()].map(({ name, version, imports, files }) => ({
    name,
    version,
    imports,
    files,
  }))
  const hash = createHash('sha256').update(code).digest('hex').slice(0, 16)
  return `//${toAscii(JSON.stringify({ packages, isLocal, hash } satisfies Header))}\n${code}`
}

class Linker {
  /** By folder. */
  readonly packages = new Map<string, Package>()
  /** By URL. */
  readonly #modules = new Map<string, Module>()
  readonly #isLocal: boolean
  readonly #root: Module

  constructor(bundle: string, isLocal: boolean) {
    this.#isLocal = isLocal
    const owner = { name: 'greenroom', version: '', imports: [], files: {}, index: 0, folder: bundle, isPure: true }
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
    for (const module of modules) if (!module.owner.isPure) keep(module)
    const list = modules.map((module) => {
      const { index, owner, file, source, used, body } = module
      const imports = new Set(importsOf(module).map((one) => one.index))
      if (body === undefined) return `[[${[...imports].join()}]]`
      // A getter for each export would make the compiled code a third larger.
      const cases = [...used.values()].map((value, i) => `case ${i}:return ${value};`).join('')
      return `// ${owner.name} ${file}\n[[${[...imports].join()}],function*(){${source ? '"use strict";' : ''}$gr[${index}]=$grName=>{switch($grName){${cases}}};${body}\n}]`
    })
    return `(function($grRequire,$grUrl,$grLeft){${RUNTIME}\nconst $grModules=[\n${list.join(',\n')}]\nreturn{${loaders.join()}}})`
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
    if (!this.packages.has(folder)) {
      const { version, sideEffects } = manifestOf(folder)
      const [index, isPure] = [this.packages.size, sideEffects === false]
      this.packages.set(folder, { name, version, imports: [], files: {}, index, folder, isPure })
    }
    const found = this.packages.get(folder)!
    if (!importer.imports.includes(found.index)) importer.imports.push(found.index)
    return found
  }

  #read(url: string, format: unknown, owner: Package): Module {
    if (isBuiltin(url)) return this.#add(url, this.#root.owner, url)
    const module = this.#add(url, owner, relative(owner.folder, fileURLToPath(url)).replaceAll('\\', '/'))
    // Before the file is read, so that a change meanwhile counts as a difference.
    owner.files[module.file] = stampOf(fileURLToPath(url), this.#isLocal)
    if (format !== 'module') return COMMON_JS.has(owner.name) ? this.#readCommonJs(module) : module
    try {
      module.source = readModule(readFileSync(new URL(url), 'utf8'), `$grUrl(${owner.index},${quote(module.file)})`)
    } catch (cause) {
      throw new Error(`${owner.name}/${module.file}: ${(cause as Error).message}`, { cause })
    }
    for (const from of module.source.requests) this.#resolve(module, from)
    for (const { from } of module.source.lazy) this.#resolve(module, from)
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

/** Asks Node's own resolver. Only a hook can choose the importer, so this needs a process of its own. */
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
  const origin = name === '*' ? ([target, name] as const) : findExport(target, name, new Set())
  if (origin === undefined) throw new Error(`${from} does not export ${name}`)
  keep(target)
  return origin
}

function findExport(module: Module, name: string, seen: Set<Module>): Origin | undefined {
  if (module.source === undefined) return [module, name]
  const { exports, imports } = module.source
  const own = exports.get(name)
  const imported = typeof own === 'string' ? imports.get(own) : own
  if (own !== undefined) return imported === undefined ? [module, name] : originOf(module, imported)
  if (name === 'default' || seen.has(module)) return undefined
  seen.add(module)
  return starsOf(module)
    .map((star) => findExport(star, name, seen))
    .find((origin) => origin !== undefined)
}

function starsOf({ source, targets, owner }: Module): Module[] {
  const stars = source!.stars.map((from) => targets.get(from)!)
  if (stars.some((star) => star.source === undefined)) throw new Error(`${owner.name} has an export * from CommonJS`)
  return stars
}

/** Returns an expression for an export, and keeps the code that it needs. */
function use([module, name]: Origin): string {
  if (!module.used.has(name)) {
    // Set first, because a namespace may contain itself.
    module.used.set(name, '')
    module.used.set(name, valueOf(module, name))
    keep(module)
  }
  return `$gr[${module.index}](${[...module.used.keys()].indexOf(name)})`
}

function valueOf(module: Module, name: string): string {
  if (module.commonJs !== undefined && name === '*') return '{...$grCjs.exports,default:$grCjs.exports}'
  if (module.commonJs !== undefined) return name === 'default' ? '$grCjs.exports' : `$grCjs.exports[${quote(name)}]`
  if (module.source === undefined) return name === '*' ? '$grAll' : `$grAll[${quote(name)}]`
  if (name !== '*') return module.source.exports.get(name) as string
  const names = [...reachable(module, starsOf).add(module)].flatMap(({ source }) => [...source!.exports.keys()])
  const values = [...new Set(names)].toSorted().flatMap((one): [string, string][] => {
    const origin = findExport(module, one, new Set())
    return origin === undefined ? [] : [[one, use(origin)]]
  })
  return `$gr[${module.index}].all??=${getters(new Map(values))}`
}

function keep(module: Module): void {
  if (module.body !== undefined) return
  const { source, targets, owner, file } = module
  module.body = `yield;const $grAll=$grRequire(${owner.index},${quote(file)})`
  if (module.commonJs !== undefined) module.body = commonJsBody(module)
  if (source === undefined) return
  for (const from of source.effects) keep(targets.get(from)!)
  const cycle = reachable(module, importsOf).has(module)
  const edits = [...source.edits]
  const copies: string[] = []
  const live = new Map<string, string>()
  for (const [local, imported] of source.imports) {
    const origin = originOf(module, imported)
    const [exporter, name] = origin
    const value = use(origin)
    const changes = exporter.source?.changing.has(exporter.source.exports.get(name) as string) === true
    // A copy is faster, but in a cycle a function may run before its module has made the copies.
    const mayBeEarly =
      cycle && (!source.declared.has(local) || reachable(targets.get(imported.from)!, importsOf).has(module))
    if (!changes && !mayBeEarly) copies.push(`const ${local}=${value};`)
    else live.set(local, value)
  }
  for (const one of source.uses) if (live.has(one.name)) edits.push({ ...one, text: `${one.text}$grLive.${one.name}` })
  for (const { from, start, end } of source.lazy) {
    const target = targets.get(from)!
    edits.push({ start, end, text: `Promise.resolve().then(()=>($grLoad(${target.index}),${use([target, '*'])}))` })
  }
  module.body = `${live.size > 0 ? `const $grLive=${getters(live)};` : ''}yield;${copies.join('')}${edited(source.code, edits)}`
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
