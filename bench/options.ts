import { parseArgs } from 'node:util'
import type { Measure } from './runner/measure.ts'
import { chooseMeasures, MEASURES } from './measures.ts'
import { type Column, COLUMNS, type LinkPlan, LINKS, RIVALS, systemOf } from './network/plan.ts'
import { type PairName, PAIRS } from './runner/pair.ts'

export interface Options {
  /** The links and columns of the table between two hosts. */
  readonly links: readonly LinkPlan[]
  readonly columns: readonly Column[]
  readonly measures: readonly Measure[]
  readonly pairs: readonly PairName[]
  /** Rounds that count; each pair has one turn in each. */
  readonly rounds: number
  /** Milliseconds of one turn. */
  readonly windowMs: number
  readonly json: boolean
  readonly profile: boolean
}

const PAIR_NAMES = [...Object.keys(PAIRS), ...RIVALS]

const USAGE = `npm run bench                                   both tables
npm run bench -- --only=network                 two hosts: ${LINKS.map(({ id }) => id).join(', ')}
npm run bench -- --only=calls,stream            some groups of rows, or one row such as calls-64
npm run bench -- --pairs=greenroom,libp2p       some columns: ${PAIR_NAMES.join(', ')}
npm run bench -- --rounds=9 --window=1000       more rounds (default 5), longer windows (default 400 ms)
npm run bench -- --json                         as JSON, with the number of every round
npm run bench -- --profile=calls-64             CPU profiles of both ends while one measure runs (--pairs=libp2p for
                                                a floor's)

Groups: ${[...new Set(MEASURES.map(({ id }) => id.split('-')[0]))].join(', ')}`

/**
 * Parses the command line. For `--help`, prints the usage and returns `undefined`.
 *
 * @throws Error if an option is invalid
 */
export function readOptions(args: readonly string[]): Options | undefined {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string' },
      pairs: { type: 'string' },
      rounds: { type: 'string', default: '5' },
      window: { type: 'string', default: '400' },
      json: { type: 'boolean', default: false },
      profile: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) {
    console.log(USAGE)
    return undefined
  }
  const { profile, json } = values
  const only = (profile ?? values.only)?.split(',')
  const pairs = (values.pairs ?? (profile === undefined ? undefined : 'greenroom'))?.split(',')
  const isLink = (name: string): boolean => name === 'network' || LINKS.some(({ id }) => id === name)
  return {
    links: LINKS.filter(({ id }) => only?.some((name) => name === id || name === 'network') ?? true),
    columns: COLUMNS.filter((column) => pairs?.includes(systemOf(column)) ?? true),
    // The two hosts have no profiler.
    measures: chooseMeasures(profile === undefined ? only?.filter((name) => !isLink(name)) : only),
    pairs: choosePairs(pairs),
    rounds: wholeNumber('--rounds', values.rounds),
    windowMs: wholeNumber('--window', values.window),
    json,
    profile: profile !== undefined,
  }
}

function choosePairs(names: readonly string[] | undefined): PairName[] {
  const all = Object.keys(PAIRS) as PairName[]
  const unknown = names?.filter((name) => !PAIR_NAMES.includes(name)) ?? []
  if (unknown.length > 0)
    throw new Error(`there is no pair named ${unknown.join(', ')}: choose from ${PAIR_NAMES.join(', ')}`)
  return all.filter((name) => names?.includes(name) ?? true)
}

function wholeNumber(option: string, text: string): number {
  const number = Number(text)
  if (Number.isSafeInteger(number) && number > 0) return number
  throw new Error(`${option} must be a whole number above 0, got '${text}'`)
}
