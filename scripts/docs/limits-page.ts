// The tables of docs/reference/limits.md, from the constants whose docstring ends in `@limit <section>`.
// `@limit <section>, with B C` puts the constants B and C of that file into the same row.
// `@limit Option` gives no row, because docs/reference/api.md or docs/reference/cli.md shows the number with its option.
// Nor do `@limit Protocol` and `@limit Internal`, which no error names.
import { globSync, readFileSync } from 'node:fs'
import { constantValue } from './constant-value.ts'
import { docstringOf } from './docstring.ts'
import { code, replaceGenerated, table } from './markdown.ts'
import { type Declared, declarationsIn, parseSource, projectRoot, propertiesOf } from './source.ts'

const SOURCES =
  '{node,rpc,discovery,nursery,features,patterns,durable,deploy,startup,telemetry,testing,cli,web}/**/*.ts'

/** These sections come first, in this order. The others follow by name. */
const FIRST_SECTIONS = [
  'Values',
  'Calls',
  'Streams',
  'Actors',
  'Supervision',
  'Placement',
  'Pools',
  'Services',
  'Topics',
  'Live state',
]
const UNLISTED = ['Option', 'Protocol', 'Internal']

const DURATIONS = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 }
const SIZES = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, B: 1 }

interface Row {
  readonly section: string
  readonly meaning: string
  readonly constants: readonly Declared[]
}

/** `files` maps paths to their text. */
export function limitsPage(page: string, files: ReadonlyMap<string, string> = readFiles()): string {
  const rows = [...files]
    .filter(([path, text]) => text.includes('@limit') || path.endsWith('/limits.ts'))
    .flatMap(([path, text]) => rowsOf(path, text))
    .filter(({ section }) => !UNLISTED.includes(section))
  checkThrownLimits(files, rows)
  const sections = Map.groupBy(rows, ({ section }) => section)
  const titles = new Set([...FIRST_SECTIONS, ...[...sections.keys()].toSorted()])
  const blocks = [...titles]
    .filter((title) => sections.has(title))
    .flatMap((title) => [`## ${title}`, table(['Limit', 'Value', 'Meaning'], sections.get(title)!.map(cells))])
  return replaceGenerated(page, blocks)
}

function readFiles(): Map<string, string> {
  const paths = globSync(SOURCES, { cwd: projectRoot }).map((path) => path.replaceAll('\\', '/'))
  return new Map(paths.toSorted().map((path) => [path, readFileSync(new URL(path, projectRoot), 'utf8')]))
}

function rowsOf(path: string, text: string): Row[] {
  const declared = declarationsIn(parseSource(path, text))
  const properties = declared.flatMap((object) =>
    propertiesOf(object).map((one) => ({ ...one, name: `${object.name}.${one.name}` })),
  )
  const constants = [...declared, ...properties]
  const rows = constants.flatMap((constant) => rowOf(constant, constants))
  // Every number in a file of this name is a limit.
  const expected = path.endsWith('/limits.ts') ? declared.filter(isNumber) : []
  const missing = expected.find((one) => !rows.some((row) => row.constants.includes(one)))
  if (missing) throw untagged(path, missing.name)
  return rows
}

function rowOf(constant: Declared, inFile: readonly Declared[]): Row[] {
  const { text: meaning = '', tags } = docstringOf(constant) ?? {}
  if (!tags?.has('limit')) return []
  const [, section, others] = /^([A-Z][\w ]*)(?:, with (.+))?$/.exec(tags.get('limit')![0]!) ?? []
  const sharing = others?.split(' ').map((other) => inFile.find(({ name }) => name.split('.').at(-1) === other)) ?? []
  const constants = [constant, ...sharing]
  if (section && meaning && constants.every(isNumber)) return [{ section, meaning, constants }]
  throw new Error(
    `${constant.source.path}: ${constant.name} must be a number, with a docstring like "Meaning. @limit Calls"`,
  )
}

function isNumber(constant: Declared | undefined): constant is Declared {
  return !Number.isNaN(constantValue(constant))
}

/** Users look up the name that a `LimitExceeded` holds. */
function checkThrownLimits(files: ReadonlyMap<string, string>, rows: readonly Row[]): void {
  const listed = new Set(rows.flatMap(({ constants }) => constants.map(({ name }) => name)))
  for (const [path, text] of files)
    for (const [name] of text.matchAll(/(?<=new LimitExceeded\(\s*')\w+/g))
      if (!listed.has(name)) throw untagged(path, name)
}

function untagged(path: string, name: string): Error {
  return new Error(`${path}: ${name} is not in docs/reference/limits.md. End its docstring with "@limit <section>".`)
}

function cells({ constants, meaning }: Row): string[] {
  const values = constants.map((one) => showValue(one, meaning))
  return [constants.map(({ name }) => code(name)).join('<br>'), values.join('<br>'), meaning]
}

/** The value in the largest unit that divides it. The name gives its kind, or a meaning that starts with "Bytes". */
function showValue(constant: Declared, meaning: string): string {
  const value = constantValue(constant)
  const isSize = /bytes/i.test(constant.name) || meaning.startsWith('Bytes')
  const units = constant.name.endsWith('_MS') ? DURATIONS : isSize ? SIZES : {}
  const [unit, size] = Object.entries<number>(units).find(([, each]) => value % each === 0) ?? ['', 1]
  return `${(value / size).toLocaleString('en-US')} ${unit}`.trim()
}
