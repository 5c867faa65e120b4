import { isBuiltin } from 'node:module'
import { dirname, extname, join, relative } from 'node:path'
import { Script } from 'node:vm'
import { type Edit, edited, toAscii } from '../../startup/bundle/edit-code.ts'
import { MODULE_MARK } from '../../startup/bundle/library-format.ts'
import { type Imported, type ModuleSource, readModule, replaceUse } from '../../startup/bundle/read-module.ts'
import { type Binding, declareBuiltin, isLinked, type LinkedImports } from './linked-imports.ts'

/** What the loader passes to each module. `$values` has the exports of all of them. */
const PARAMETERS = '$values,$meta,$import,$builtin,$package'

/** An export's place in `$values`. That of a variable which changes holds a function that reads it. */
export interface Slot {
  readonly index: number
  readonly changes: boolean
}

interface Module {
  readonly source: ModuleSource
  /** By export name. `*` is there once a namespace is needed. */
  readonly slots: Map<string, Slot>
  /** Statements that fill its slots. */
  readonly publish: string[]
  readonly code: string
}

/**
 * The modules that every actor loads, each as a function in one file. The loader compiles each as a script with the name
 * of its source, and lines and columns stay as they are, so stacks and breakpoints need no source map.
 *
 * Node caches a module before it runs, so every process recompiles its lazily compiled functions. That takes a third of
 * start-up. A script's cache can be written after those functions have run.
 */
export class LibraryScript {
  /** The folder of the sources. */
  readonly root: string
  /** By file, each after those that it imports. Lint forbids cycles. */
  readonly #modules = new Map<string, Module>()
  readonly #codes: ReadonlyMap<string, string>
  readonly #packages: LinkedImports
  #slotCount = 0

  /** @param codes the JavaScript of every file that may be added */
  constructor(root: string, codes: ReadonlyMap<string, string>, packages: LinkedImports) {
    this.root = root
    this.#codes = codes
    this.#packages = packages
  }

  get files(): string[] {
    return [...this.#modules.keys()]
  }

  /** Read it after the last use of {@link slotOf}, which may add a namespace. */
  get text(): string {
    const parts = [...this.#modules].map(([file, { code, publish }]) => {
      const script = toAscii(`(function(${PARAMETERS}){'use strict';${code}\n;${publish.join(';')}})`)
      // Compile now, so that syntax errors fail the build. That also finds a name that shadows a changing import.
      new Script(script, { filename: file })
      return script
    })
    const paths = this.files.map((file) => this.#pathOf(file))
    return [`//${JSON.stringify(paths)}`, ...parts].join(MODULE_MARK)
  }

  has(file: string): boolean {
    return this.#modules.has(file)
  }

  /** Adds a module and those that it imports statically. */
  add(file: string): void {
    if (this.has(file)) return
    const source = readModule(this.#codes.get(file)!)
    for (const from of source.requests.filter(isRelative)) this.add(join(dirname(file), from))
    const module: Module = { source, slots: new Map(), publish: [], code: this.#codeOf(file, source) }
    this.#modules.set(file, module)
    this.#addExports(file, module)
  }

  exportsOf(file: string): string[] {
    return [...this.#modules.get(file)!.slots.keys()].filter((name) => name !== '*')
  }

  slotOf(file: string, name: string): Slot {
    const module = this.#modules.get(file)!
    if (name === '*' && !module.slots.has(name)) {
      const fields = this.exportsOf(file).map((one) => `${JSON.stringify(one)}:${this.copyOf(file, one)}`)
      module.slots.set(name, this.#publish(module, `{${fields.join()}}`, false))
    }
    const slot = module.slots.get(name)
    if (slot === undefined) throw new Error(`${file} does not export ${name}`)
    return slot
  }

  /** An expression for an export that its importer reads once. */
  copyOf(file: string, name: string): string {
    const { index, changes } = this.slotOf(file, name)
    if (changes) throw new Error(`'${name}' of ${file} changes, so only the library's script can import it`)
    return `$values[${index}]`
  }

  #addExports(file: string, module: Module): void {
    const { exports, imports, stars, changing } = module.source
    for (const from of stars.map((star) => join(dirname(file), star)))
      for (const name of this.exportsOf(from)) module.slots.set(name, this.slotOf(from, name))
    for (const [name, own] of exports) {
      const imported = typeof own === 'string' ? imports.get(own) : own
      if (imported !== undefined && isRelative(imported.from)) {
        module.slots.set(name, this.slotOf(join(dirname(file), imported.from), imported.name))
      } else if (typeof own === 'string') {
        module.slots.set(name, this.#publish(module, own, changing.has(own)))
      } else {
        const value = `(()=>{${this.#declareForeign(own.from, [[own.name, 'value']])}return value})()`
        module.slots.set(name, this.#publish(module, value, false))
      }
    }
  }

  #publish({ publish }: Module, value: string, changes: boolean): Slot {
    const index = this.#slotCount
    this.#slotCount += 1
    publish.push(`$values[${index}]=${changes ? `()=>${value}` : value}`)
    return { index, changes }
  }

  /** The module's code, after declarations of its imports on the same line. */
  #codeOf(file: string, source: ModuleSource): string {
    const declarations: string[] = []
    const edits = [...blankedSyntax(source), ...this.#hostEdits(file, source)]
    for (const [from, imports] of Map.groupBy(source.imports, ([, imported]) => imported.from)) {
      if (!isRelative(from)) {
        declarations.push(this.#declareForeign(from, imports.map(bindingOf)))
        continue
      }
      for (const [local, { name }] of imports) {
        const { index, changes } = this.slotOf(join(dirname(file), from), name)
        const uses = source.uses.filter((use) => use.name === local)
        declarations.push(`const ${local}=$values[${index}];`)
        if (changes && source.declared.has(local)) throw new Error(`${file} shadows '${local}', which changes`)
        if (changes) edits.push(...uses.map((use) => replaceUse(use, `${local}()`)))
      }
    }
    return declarations.join('') + edited(source.code, edits)
  }

  #declareForeign(from: string, bindings: readonly Binding[]): string {
    if (isLinked(from)) return this.#packages.declare(from, bindings)
    if (!isBuiltin(from)) throw new Error(`the library's script cannot import ${from} statically`)
    return declareBuiltin(`$builtin(${JSON.stringify(from)})`, bindings)
  }

  /** Replaces `import.meta` and `import()`, which a script lacks. Every module has a file in the bundle. */
  #hostEdits(file: string, { metas, lazy }: ModuleSource): Edit[] {
    const imports = lazy.map(({ start, end, from }) => {
      if (from === undefined || !isRelative(from)) return { start, end: start + 'import'.length, text: '$import' }
      const path = this.#pathOf(join(dirname(file), from))
      return { start, end, text: `$import("./${path.slice(0, -extname(path).length)}.mjs")` }
    })
    return [...imports, ...metas.map(({ start }) => ({ start, end: start + 'import.meta'.length, text: '$meta' }))]
  }

  #pathOf(file: string): string {
    return relative(this.root, file).replaceAll('\\', '/')
  }
}

function isRelative(specifier: string): boolean {
  return specifier.startsWith('.')
}

function bindingOf([local, { name }]: readonly [string, Imported]): Binding {
  return [name, local]
}

/** Removes comments, imports and exports. What follows each keeps its line and column. */
function blankedSyntax({ code, edits, gaps }: ModuleSource): Edit[] {
  return [...edits, ...gaps.map((gap) => ({ ...gap, text: '' }))].map(({ start, end, text }) => {
    const lines = code.slice(start, end).split('\n')
    if (lines.length === 1) return { start, end, text: text.padEnd(code[end] === '\n' ? 0 : end - start) }
    return { start, end, text: text + '\n'.repeat(lines.length - 1) + ' '.repeat(lines.at(-1)!.length) }
  })
}
