import type { LinkShape } from '../../test/support/slow-link.ts'

/** grpc-js, hyperswarm's RPC and ZeroMQ, which are installed on demand. */
export const RIVALS = ['grpc', 'hyper', 'zmq'] as const

/** `child` and `root` are greenroom: an actor on the other host, and the root that started it. */
export type Column = 'child' | 'root' | 'tls' | (typeof RIVALS)[number]
export const COLUMNS: readonly Column[] = ['child', 'root', 'tls', ...RIVALS]

/** The only ports that the router passes. */
export const PORTS = { greenroom: 4_001, tls: 4_002, grpc: 4_003, hyper: 4_004, zmq: 4_005 } as const
export type System = keyof typeof PORTS

export function systemOf(column: Column): System {
  return column === 'child' || column === 'root' ? 'greenroom' : column
}

export type Work = 'call' | 'calls' | 'short' | 'shorts' | 'records' | 'texts' | 'stream' | 'value' | 'beside' | 'pool'

export interface NetworkRowPlan {
  readonly name: string
  readonly unit: string
  readonly work: Work
  readonly metric: 'rate' | 'cpu' | 'overFork' | 'memory' | 'p99'
  /** Bounds of the child's figure. */
  readonly atLeast?: number
  readonly atMost?: number
  /** The least ratio of the child's figure to those of grpc-js and hyperswarm. */
  readonly overRivals?: number
}

export interface LinkPlan extends LinkShape {
  readonly id: string
  readonly title: string
  readonly rows: readonly NetworkRowPlan[]
}

/** The target for a child's rates, as a share of its root's. */
export const CHILD_SHARE = 0.8
/** 0.6 of 1 Gbit/s, in MB/s. */
const BULK_TARGET = 75

const ROWS: readonly NetworkRowPlan[] = [
  { name: 'small calls, 64 in flight', unit: 'calls/s', work: 'calls', metric: 'rate' },
  { name: '  CPU', unit: 'µs/call', work: 'calls', metric: 'cpu' },
  { name: 'small calls, 1 in flight', unit: 'calls/s', work: 'call', metric: 'rate' },
  { name: '1,000 records, 8 in flight', unit: 'calls/s', work: 'records', metric: 'rate' },
  { name: '  CPU', unit: 'µs/call', work: 'records', metric: 'cpu' },
  { name: '1,500 texts, 1 in flight', unit: 'calls/s', work: 'texts', metric: 'rate' },
  { name: '  CPU', unit: 'µs/call', work: 'texts', metric: 'cpu' },
  { name: 'stream of 64 KiB pieces', unit: 'MB/s', work: 'stream', metric: 'rate', atLeast: BULK_TARGET },
  { name: '  CPU', unit: 'µs/MB', work: 'stream', metric: 'cpu' },
  { name: '  peak memory', unit: 'MB', work: 'stream', metric: 'memory' },
  { name: 'one value of 48 MB', unit: 'MB/s', work: 'value', metric: 'rate', atLeast: BULK_TARGET },
  { name: '  peak memory', unit: 'MB', work: 'value', metric: 'memory' },
]

/** Only for a link without delay, because a process that sleeps between calls needs more CPU time for each. */
const OVER_FORK: NetworkRowPlan = {
  name: 'CPU for texts, over fork',
  unit: 'times',
  work: 'texts',
  metric: 'overFork',
  atMost: 1.8,
}

/** Also only for a link without delay. */
const SHORT_STREAMS: readonly NetworkRowPlan[] = [
  { name: 'streams of 3, 32 in flight', unit: 'per s', work: 'shorts', metric: 'rate', overRivals: 2 },
  { name: 'streams of 3, 1 in flight', unit: 'per s', work: 'short', metric: 'rate', overRivals: 2 },
]

export const LINKS: readonly LinkPlan[] = [
  ...[0, 2, 40].map((ms) => ({
    id: `network-${ms}`,
    title: `${ms} ms round trip`,
    roundTripMs: ms,
    rows: ms === 0 ? [...ROWS, OVER_FORK, ...SHORT_STREAMS] : ROWS,
  })),
  {
    id: 'network-limited',
    title: '40 ms, 100 Mbit/s',
    roundTripMs: 40,
    megabits: 100,
    rows: [
      { name: 'call beside a stream, p99', unit: 'ms', work: 'beside', metric: 'p99', atMost: 3 * 40 },
      { name: '  the stream meanwhile', unit: 'MB/s', work: 'beside', metric: 'rate' },
    ],
  },
]
