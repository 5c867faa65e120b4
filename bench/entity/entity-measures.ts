import { ENTITY_CACHE_BYTES } from '../../durable/transaction/cache.ts'
import { whyNoPostgres } from '../../test/support/postgres.ts'
import type { Command } from '../driver.ts'
import type { Measure, RowPlan, Target } from '../runner/measure.ts'
import type { PairName } from '../runner/pair.ts'
import type { StoreName } from './counters.ts'
import { JOB_SIZES } from './jobs/loads.ts'
import { whyNoRedis } from '../../test/support/redis.ts'

type Line = [metric: string, name: string, unit: string, ...Target[]]

/** Ten times the keys may take this much more memory or CPU time, which allows for the garbage collector. */
const LEVEL = 1.2
const UPKEEP_MS = 30 * 60_000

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
    ['three', 'a chain of ten sends, three replicas', 'ms'],
    ['one', '  one replica', 'ms'],
    ['times', '    three over that', '×', { of: 'value', atMost: 1.5 }],
  ]),
  measureSends('cpu', [
    ['one', 'CPU time of a send, all to one key', 'µs'],
    ['many', '  each to a key of its own', 'µs'],
    ['times', '    one key over that', '×', { of: 'value', atMost: 2 }],
  ]),
  ...measureQueries('sqlite', 'SQLite'),
  ...measureQueries('postgres', 'PostgreSQL'),
  ...measureCosts('sqlite', 'SQLite'),
  ...measureCosts('postgres', 'PostgreSQL'),
  measureWorkflows('turn', besideDbos('steps, runs of 10 in turn', 'steps/s', 1.3)),
  measureWorkflows('many', besideDbos('steps, 32 runs at once', 'steps/s', 3)),
  measureWorkflows('children', besideDbos('children of one step', 'runs/s', 2)),
  measureWorkflows('groups', [
    ['slow', '20 steps of 100 ms together, over one', '×', { of: 'value', atMost: 1.5 }],
    ['steps', 'quick steps in groups of 20', 'steps/s'],
    ['times', '    over the same as children', '×', atLeast(3)],
  ]),
  measureWorkflows('release', [
    ['turn', 'speed over the last release: steps in turn', '×', atLeast(0.95)],
    ['replay', '  a replay', '×', atLeast(0.95)],
    ['many', '  32 runs at once', '×', atLeast(0.95)],
    ['children', '  children', '×', atLeast(0.95)],
    ['jobs', '  queued jobs', '×', atLeast(0.95)],
    ['oneKey', '  calls of one key', '×', atLeast(0.95)],
    ['manyKeys', '  calls of 1,000 keys', '×', atLeast(0.95)],
  ]),
  measureWorkflows('long', [
    ['early', 'a step after 100 steps', 'ms'],
    ['late', '  after 10,000', 'ms'],
    ['times', '    over that', '×', { of: 'value', atMost: 1.5 }],
  ]),
  measureJobs('together', whyNoRedis, [
    ...besideQueues('jobs, enqueued and run together', [atLeast(1.5)], [atLeast(3.5)], [atLeast(0.4)]),
    ['deleted', 'the same, with the deletion after keepMs', 'jobs/s'],
    ['deletedOverBest', '    over the best on PostgreSQL', '×'],
  ]),
  measureJobs('bulk', whyNoRedis, besideQueues('jobs, enqueued 1,000 at a time and run', [], [], [])),
  measureJobs('backlog', whyNoRedis, besideQueues('jobs, draining a backlog', [], [], [])),
  measureJobs(
    'sizes',
    () => undefined,
    Object.keys(JOB_SIZES).map((size) => [size, `a job that ${size}, over batched queues`, '×']),
  ),
  measureJobs('starts', whyNoCpuTime, [
    ['many', 'CPU time of a start in startMany', 'µs'],
    ['single', '  of a single start', 'µs'],
    ['times', '    over that', '×', atMost(0.8)],
  ]),
  measureJobs('idle', () => undefined, [
    ['ours', 'an idle queue, from enqueue to start', 'ms'],
    ['graphile', '  graphile-worker', 'ms'],
    ['times', '    workflows over that', '×', atMost(1.5)],
  ]),
  measureJobs('transaction', () => undefined, [
    ['ours', 'a start in a transaction', 'ms'],
    ['graphile', "  graphile-worker's add_job", 'ms'],
    ['times', '    workflows over that', '×', atMost(1.5)],
    ['sqlTimes', '    the SQL function over that', '×', atMost(1.5)],
    ['wholeTimes', '    the whole transaction over its', '×', atMost(1.5)],
  ]),
  measureJobs('replicas', whyNoCpuTime, jobCost('cpu', 'three replicas', 'one replica', 2)),
  measureJobs('remote', whyNoCpuTime, jobCost('cpu', 'a caller and three', 'a caller and one replica', 2)),
  measureJobs('waiting', whyNoCpuTime, [
    ...jobCost('cpu', '100,000 waiting', '10,000', LEVEL),
    ...jobCost('heap', '100,000 waiting', '10,000', LEVEL),
  ]),
  measureJobs('tenants', whyNoCpuTime, [
    ...jobCost('cpu', '10,000 tenants', '1,000', LEVEL),
    ...jobCost('heap', '10,000 tenants', '1,000', LEVEL),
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

function atMost(bound: number): Target {
  return { of: 'value', atMost: bound }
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

function besideDbos(name: string, unit: string, target: number): Line[] {
  return [
    ['ours', name, unit],
    ['dbos', '  DBOS', unit],
    ['times', '    workflows over that', '×', atLeast(target)],
  ]
}

function measureWorkflows(what: 'turn' | 'many' | 'children' | 'long' | 'groups' | 'release', lines: Line[]): Measure {
  const id = `workflows-${what}`
  return {
    id,
    pairs: ['workflows'],
    whyNot: whyNoPostgres,
    ...((what === 'long' || what === 'release') && { once: { timeoutMs: UPKEEP_MS } }),
    command: (windowMs) => ({ type: 'workflows', what, windowMs: 2 * windowMs }),
    rows: rowsOf(id, 'workflows', lines),
  }
}

function measureJobs(
  what: Extract<Command, { type: 'jobs' }>['what'],
  whyNot: () => string | undefined,
  lines: Line[],
): Measure {
  const id = `workflows-jobs-${what}`
  return {
    id,
    pairs: ['jobs'],
    whyNot: () => whyNoPostgres() ?? whyNot(),
    warmsItself: true,
    ...((what === 'waiting' || what === 'tenants') && { once: { timeoutMs: UPKEEP_MS } }),
    command: () => ({ type: 'jobs', what }),
    rows: rowsOf(id, 'jobs', lines),
  }
}

function whyNoCpuTime(): string | undefined {
  return process.platform === 'linux' ? undefined : 'needs Linux'
}

function besideQueues(name: string, overBest: Target[], overDbos: Target[], overBullmq: Target[]): Line[] {
  return [
    ['ours', name, 'jobs/s'],
    ['boss', '  pg-boss', 'jobs/s'],
    ['graphile', '  graphile-worker', 'jobs/s'],
    ['batched', '  graphile-worker, batched', 'jobs/s'],
    ['bullmqPostgres', '  BullMQ on PostgreSQL', 'jobs/s'],
    ['bullmqPostgresGlobal', '    with a global limit', 'jobs/s'],
    ['dbos', '  DBOS', 'jobs/s'],
    ['bullmq', '  BullMQ on Redis', 'jobs/s'],
    ['bullmqGlobal', '    with a global limit', 'jobs/s'],
    ['overBest', '    workflows over the best on PostgreSQL', '×', ...overBest],
    ['overDbos', '    over DBOS', '×', ...overDbos],
    ['overBullmq', '    over BullMQ on Redis', '×', ...overBullmq],
    ['overBullmqGlobal', '    over that with a global limit', '×'],
  ]
}

function jobCost(metric: 'cpu' | 'heap', large: string, small: string, bound: number): Line[] {
  const [name, unit] = metric === 'cpu' ? ['CPU time of a job', 'µs'] : ['heap', 'MiB']
  return [
    [`${metric}Large`, `${name}, ${large}`, unit],
    [`${metric}Small`, `  ${small}`, unit],
    [`${metric}Times`, '    over that', '×', atMost(bound)],
  ]
}

function measureQueries(store: StoreName, title: string): Measure[] {
  const lines: Record<'find' | 'write' | 'upkeep', Line[]> = {
    find: [
      ['large', `50 results among a million keys on ${title}`, 'µs'],
      ['small', '  among 10,000', 'µs'],
      ['grown', '    a million over that', '×', atMost(2)],
      ['driver', '  the same SQL through the driver', 'µs'],
      ['overDriver', '    the query over that', '×', atMost(3)],
      ['remote', '  the query from another process', 'µs'],
      ['remoteOverDriver', '    over the driver', '×', atMost(3)],
    ],
    write: [
      ['rate', `writes with three fields and an index on ${title}`, 'calls/s'],
      ['times', '    over those without fields', '×', atLeast(0.75)],
    ],
    upkeep: [
      ['repairRate', `repairing a million keys on ${title}`, 'keys/s'],
      ['repair', '  peak resident memory', 'MiB'],
      ['repairGrown', '    over that for 100,000', '×', atMost(LEVEL)],
      ['eraseRate', `erasing a million keys on ${title}`, 'keys/s'],
      ['erase', '  peak resident memory', 'MiB'],
      ['eraseGrown', '    over that for 100,000', '×', atMost(LEVEL)],
    ],
  }
  return (['find', 'write', 'upkeep'] as const).map((what) => ({
    id: `queries-${what}-${store}`,
    pairs: ['queries'],
    whyNot: whyNoPostgres,
    ...(what === 'upkeep' && { once: { timeoutMs: UPKEEP_MS } }),
    command: (windowMs) => ({ type: 'queries', what, store, windowMs: 2 * windowMs }),
    rows: rowsOf(`queries-${what}-${store}`, 'queries', lines[what]),
  }))
}

function measureCosts(store: StoreName, title: string): Measure[] {
  const lines: Record<'list' | 'newest' | 'idle' | 'beside', Line[]> = {
    list: [
      ['many', `CPU for each of 200,000 results on ${title}`, 'µs'],
      ['grown', '    over each of 20,000', '×', atMost(1.3)],
    ],
    newest: [
      ['many', `the newest 50 of 200,000 runs on ${title}`, 'µs'],
      ['grown', '    over those of 20,000', '×', atMost(1.5)],
    ],
    idle: [
      ['many', `CPU of ${title} with 100 idle workflows`, '%'],
      ['grown', '    over that with one', '×', atMost(2)],
    ],
    beside: [
      ['many', `inserts beside 100 workflows on ${title}`, 'calls/s'],
      ['grown', '    over those beside none', '×', atLeast(0.9)],
    ],
  }
  return (['list', 'newest', 'idle', 'beside'] as const).map((what) => ({
    id: `costs-${what}-${store}`,
    pairs: ['costs'],
    whyNot: whyNoPostgres,
    once: { timeoutMs: UPKEEP_MS },
    command: () => ({ type: 'costs', what, store }),
    rows: rowsOf(`costs-${what}-${store}`, 'costs', lines[what]),
  }))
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
