import { ENTITY_CACHE_BYTES } from '../../durable/replica/cache.ts'
import { whyNoPostgres } from '../../test/support/postgres.ts'
import type { Measure, RowPlan, Target } from '../runner/measure.ts'
import type { PairName } from '../runner/pair.ts'

type Line = [metric: string, name: string, unit: string, ...Target[]]

export const ENTITY_MEASURES: readonly Measure[] = [
  measure('many', compared('1,000 keys', [atLeast(8)], [atLeast(1.3)])),
  measure('one', compared('one key in turn', [atLeast(1)], [atLeast(0.5)])),
  measure('sqlite', [
    ...grown('SQLite'),
    ['heap', '  heap that a million keys add', 'MiB', { of: 'value', atMost: ENTITY_CACHE_BYTES / 2 ** 20 }],
    ['small', '  resident memory with 1,000 keys', 'MiB'],
    ['large', '  resident memory with a million', 'MiB'],
  ]),
  measure('postgres', grown('PostgreSQL')),
  measureSends('chain', [
    ['three', 'a chain of ten sends, three members', 'ms'],
    ['one', '  one member', 'ms'],
    ['times', '    three over that', '×', { of: 'value', atMost: 1.5 }],
  ]),
  measureSends('cpu', [
    ['one', 'CPU time of a send, all to one key', 'µs'],
    ['many', '  each to a key of its own', 'µs'],
    ['times', '    one key over that', '×', { of: 'value', atMost: 2 }],
  ]),
]

function compared(load: string, overWorkerd: Target[], overUpserts: Target[]): Line[] {
  return [
    ['sqlite', `entities on SQLite, ${load}`, 'calls/s'],
    ['workerd', "  workerd's Durable Objects", 'calls/s'],
    ['overWorkerd', '    entities over that', '×', ...overWorkerd],
    ['bare', '  bare SQLite, one row a commit', 'calls/s'],
    ['postgres', `entities on PostgreSQL, ${load}`, 'calls/s'],
    ['upserts', '  one-row upserts, up to 16 connections', 'calls/s'],
    ['overUpserts', '    entities over that', '×', ...overUpserts],
  ]
}

function grown(store: string): Line[] {
  return [
    ['rate0', `more keys on ${store}: 1,000`, 'calls/s'],
    ...['10,000', '100,000', '1,000,000'].flatMap((keys, i): Line[] => [
      [`rate${i + 1}`, `  ${keys} keys`, 'calls/s'],
      [`kept${i + 1}`, '    over a tenth of them', '×', atLeast(0.7)],
    ]),
  ]
}

function atLeast(bound: number): Target {
  return { of: 'value', atLeast: bound }
}

function measure(what: 'many' | 'one' | 'sqlite' | 'postgres', lines: Line[]): Measure {
  const id = `entity-${what}`
  return {
    id,
    pairs: ['entity'],
    whyNot: whyNoPostgres,
    command: (windowMs) => ({ type: 'entity', what, windowMs: 2 * windowMs }),
    rows: rowsOf(id, 'entity', lines),
  }
}

function measureSends(what: 'chain' | 'cpu', lines: Line[]): Measure {
  const id = `sends-${what}`
  return {
    id,
    pairs: ['sends'],
    whyNot: () => (what === 'cpu' && process.platform !== 'linux' ? 'needs Linux' : whyNoPostgres()),
    command: (windowMs) => ({ type: 'sends', what, windowMs: 5 * windowMs }),
    rows: rowsOf(id, 'sends', lines),
  }
}

function rowsOf(id: string, ours: PairName, lines: Line[]): RowPlan[] {
  return lines.map(([metric, name, unit, ...targets]) => ({
    id: `${id}-${metric}`,
    name,
    unit,
    metric,
    targets,
    ours,
    base: 'none',
  }))
}
