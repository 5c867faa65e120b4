import jsTokens from 'js-tokens'
import { pace } from './pace.ts'

export interface Import {
  readonly specifier: string
  /** The condition of `exports` that it selects. */
  readonly kind: 'import' | 'require'
}

/** What a source file refers to. */
export interface References {
  readonly imports: readonly Import[]
  /** The literal of each `new URL(…, import.meta.url)`, unless it is plainly written to. */
  readonly urls: readonly string[]
  /** The URL in its `sourceMappingURL` comment. */
  readonly sourceMap?: string | undefined
  /** Whether the search ended early, at a literal or comment of many megabytes. */
  readonly isPartial: boolean
}

const SKIPPED = new Set(['WhiteSpace', 'LineTerminatorSequence', 'MultiLineComment', 'HashbangComment'])
const TOKENS_PER_PAUSE = 4_096
/** `isLoaded` needs this many to recognise a type, such as `import('./x.ts').Shape`. */
const TOKENS_AFTER_SPECIFIER = 3
/** Stands for a string among the recent tokens. */
const STRING = '"'
/** These match the recent tokens, joined by spaces, that come before a specifier. */
const BARE_IMPORT = /(?<! \??\.) import$/
const IMPORT_CALL = /(?<! \??\.| typeof) import( \. meta \. resolve)? \($/
const REQUIRE_CALL =
  /((?<! \??\.| import type \S+ =) require| createRequire \( import \. meta \. url \))( \. resolve)? \($/
/** These match the recent tokens that end in `url`. */
const OWN_URL = / new URL \( " , import \. meta \. url$/
const WRITTEN_URL = /^((write|append)File(Sync)?|createWriteStream) \( new /

/** Whether Node, or a loader, runs this file as JavaScript or TypeScript. */
export function isCode(file: string): boolean {
  return /\.([cm]?[jt]s|[jt]sx)$/.test(file)
}

/** Finds the imports whose specifier is a literal. It leaves out those that Node's type stripping removes. */
export async function findImports(source: string, file: string): Promise<References> {
  const imports: Import[] = []
  const urls: string[] = []
  let lastString = ''
  let sourceMap: string | undefined
  const recent = Array.from({ length: 12 }, () => ';')
  /** The first tokens since the last `import` or `export`. */
  let clause: string[] = []
  /** A call whose argument was a string, and the tokens after it. */
  let call: { found: Import; after: string[] } | undefined
  const endCall = (): void => {
    if (call !== undefined && isLoaded(call.found, call.after)) imports.push(call.found)
    call = undefined
  }
  let isPartial = false
  const tokens = tokensOf(source, file, () => {
    isPartial = true
  })
  let count = 0
  for (const { type, value } of tokens) {
    count += 1
    if (count % TOKENS_PER_PAUSE === 0) await pace()
    if (SKIPPED.has(type)) continue
    if (type === 'SingleLineComment') {
      sourceMap = /^\/\/[#@] sourceMappingURL=(.+)/.exec(value)?.[1]!.trim() ?? sourceMap
      continue
    }
    const isString = type === 'StringLiteral' || type === 'NoSubstitutionTemplate'
    const token = isString ? STRING : value
    call?.after.push(token)
    if (call?.after.length === TOKENS_AFTER_SPECIFIER) endCall()
    const last = recent.at(-1)
    if (isString && (last === 'from' || last === 'import' || last === '(')) {
      const before = recent.join(' ')
      const specifier = contentOf(value)
      if (IMPORT_CALL.test(before)) call = { found: { specifier, kind: 'import' }, after: [] }
      else if (REQUIRE_CALL.test(before)) call = { found: { specifier, kind: 'require' }, after: [] }
      else if (last === 'from' ? isValueClause(clause) : BARE_IMPORT.test(before))
        imports.push({ specifier, kind: 'import' })
    }
    if ((token === 'import' || token === 'export') && last !== '.') clause = [token]
    else if (token === ';') clause = []
    else if (clause.length > 0 && clause.length < 4) clause.push(token)
    recent.shift()
    recent.push(token)
    if (isString) lastString = value
    if (token === 'url' && opensFile(recent.join(' '))) urls.push(contentOf(lastString))
  }
  endCall()
  return { imports, urls, sourceMap, isPartial }
}

function contentOf(literal: string): string {
  return literal.slice(1, -1).replaceAll(/\\(.)/g, '$1')
}

function opensFile(recent: string): boolean {
  return OWN_URL.test(recent) && !WRITTEN_URL.test(recent)
}

function* tokensOf(source: string, file: string, onOverflow: () => void): Generator<{ type: string; value: string }> {
  try {
    yield* jsTokens(source, { jsx: file.endsWith('x') })
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    onOverflow()
  }
}

/** `import { type A } from` still loads its module. In `import type from` and `import type, {`, `type` is a name. */
function isValueClause([keyword, first, second, third]: readonly string[]): boolean {
  if (keyword === undefined) return false
  return first !== 'type' || second === ',' || (second === 'from' && third === undefined)
}

/** False for a computed specifier, and for a type such as `import('./x.ts').Shape`. */
function isLoaded({ kind }: Import, [end, dot, member = '']: readonly string[]): boolean {
  if (end !== ')') return end === ','
  return kind === 'require' || dot !== '.' || !/^[A-Z]/.test(member)
}
