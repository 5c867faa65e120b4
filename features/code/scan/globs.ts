// Matches paths against globs. Node's `matchesGlob` compiles its pattern at each call, and warns on Node 22.18.
import { relative, sep } from 'node:path'

const GLOB_PART = /\*\*\/|\*\*|\{[^{}]*\}|\[[!^]?[\w.-]+\]|./gs
const WILDCARDS: Readonly<Record<string, string>> = { '**/': '(?:.*/)?', '**': '.*', '*': '[^/]*', '?': '[^/]' }

/** A list of globs, of which those that begin with `!` exclude. The last one that matches a path decides. */
export class Globs {
  readonly #lastFirst: readonly { readonly isExclusion: boolean; readonly expression: RegExp }[]

  constructor(patterns: readonly string[]) {
    this.#lastFirst = patterns.toReversed().map((pattern) => {
      const glob = pattern.replace(/^!?(\.\/)*/, '').replace(/\/(\*\*(\/\*)?)?$/, '')
      // A name such as `[id].ts` also stands for itself, and a folder for its content.
      const source = `(?:${escape(glob)}|${sourceOf(glob)})(?=/|$)`
      const expression = new RegExp(`^${boundsOf(glob)}${source}`, 's')
      return { isExclusion: pattern.startsWith('!'), expression }
    })
  }

  includes(path: string): boolean {
    return this.#lastFirst.find(({ expression }) => expression.test(path))?.isExclusion === false
  }

  /** If a path is excluded: that path, or the folder above it that the pattern names. */
  excludedPart(path: string): string | undefined {
    const rule = this.#lastFirst.find(({ expression }) => expression.test(path))
    return rule?.isExclusion === true ? rule.expression.exec(path)![0] : undefined
  }

  excludes(path: string): boolean {
    return this.excludedPart(path) !== undefined
  }
}

/** A path as patterns and messages write it. */
export function relativePath(folder: string, path: string): string {
  return relative(folder, path).replaceAll(sep, '/')
}

/** Wildcards lead neither out of the folder nor into `node_modules`: a pattern must say so. */
function boundsOf(glob: string): string {
  const notAbove = glob.startsWith('../') ? '' : String.raw`(?!\.\./)`
  return glob.includes('node_modules') ? notAbove : `${notAbove}(?!(?:.*/)?node_modules/)`
}

function sourceOf(glob: string): string {
  return glob.replaceAll(GLOB_PART, (part) => {
    if (Object.hasOwn(WILDCARDS, part)) return WILDCARDS[part]!
    if (part.length === 1) return escape(part)
    if (part.startsWith('{')) return `(?:${part.slice(1, -1).split(',').map(sourceOf).join('|')})`
    // `[user-id]` is a route's name, and no valid class.
    const isClass = [...part.matchAll(/(?=([\w.-])-([\w.-]))/g)].every(([, from, to]) => from! <= to!)
    return isClass ? part.replace('!', '^') : escape(part)
  })
}

function escape(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|]/g, String.raw`\$&`)
}
