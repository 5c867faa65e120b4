// Matches paths against globs. Node's `matchesGlob` compiles its pattern at each call.
import { relative, sep } from 'node:path'
import picomatch from 'picomatch'

const OPTIONS = { dot: true, posix: true, nonegate: true, windows: false }

interface Rule {
  readonly isExclusion: boolean
  /** The path itself or the topmost folder above it, if the glob matches one of them. */
  readonly namedPart: (path: string) => string | undefined
}

/** A list of globs, of which those that begin with `!` exclude. The last one that matches a path decides. */
export class Globs {
  readonly #lastFirst: readonly Rule[]

  constructor(patterns: readonly string[]) {
    this.#lastFirst = patterns.toReversed().flatMap((pattern) => ruleOf(pattern) ?? [])
  }

  includes(path: string): boolean {
    return this.#ruleFor(path)?.isExclusion === false
  }

  /** If a path is excluded: that path, or the folder above it that the pattern names. */
  excludedPart(path: string): string | undefined {
    const rule = this.#ruleFor(path)
    return rule?.isExclusion === true ? rule.namedPart(path) : undefined
  }

  excludes(path: string): boolean {
    return this.#ruleFor(path)?.isExclusion === true
  }

  #ruleFor(path: string): Rule | undefined {
    return this.#lastFirst.find(({ namedPart }) => namedPart(path) !== undefined)
  }
}

/** A path as patterns and messages write it. */
export function relativePath(folder: string, path: string): string {
  return relative(folder, path).replaceAll(sep, '/')
}

/** Returns undefined for a pattern that names nothing. */
function ruleOf(pattern: string): Rule | undefined {
  // A folder stands for its content, so `data/**` is `data`.
  const glob = pattern.replace(/^!?(\.\/)*/, '').replace(/\/(\*\*(\/\*)?)?$/, '')
  if (glob === '') return undefined
  // `**.log` means `**/*.log`, so that an exclusion also holds in sub-folders.
  const matches = matcherOf(glob.replaceAll(/(?<=^|\/)\*\*(?=[^/*])/g, '**/*'))
  const namedPart = (path: string): string | undefined =>
    mayReach(glob, path) ? partsOf(path).find(matches) : undefined
  return { isExclusion: pattern.startsWith('!'), namedPart }
}

/** Routes have names such as `(admin)`, `[id]` and `+page.ts`. So each stands for itself, and `[id]` also for a class. */
function matcherOf(glob: string): (path: string) => boolean {
  const escaped = glob.replaceAll(/[()|+"]/g, String.raw`\$&`)
  const matches = picomatch([escaped, escaped.replaceAll(/[[\]]/g, String.raw`\$&`)], OPTIONS)
  return (path) => path === glob || matches(path)
}

/** Wildcards lead neither out of the folder nor into `node_modules`: a pattern must say so. */
function mayReach(glob: string, path: string): boolean {
  if (path.startsWith('../') && !glob.startsWith('../')) return false
  return glob.includes('node_modules') || !/(?:^|\/)node_modules\//.test(path)
}

/** For `a/b/c`, these are `a`, `a/b` and `a/b/c`. */
function partsOf(path: string): string[] {
  return Array.from(path.matchAll(/\/|$/g), ({ index }) => path.slice(0, index))
}
