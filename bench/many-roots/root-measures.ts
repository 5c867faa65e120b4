import { whyNoNetwork } from '../../test/hosts/support/network.ts'
import { whyNoPostgres } from '../../test/support/postgres.ts'
import type { Measure, RowPlan, Target } from '../runner/measure.ts'

const NONE = { atMost: 0 }

export const ROOT_MEASURES: readonly Measure[] = [
  measure('idle', [
    row('idleCpu', 'CPU of an idle root among 24', '%'),
    row('idleOver', '  over the last release', '×', { atMost: 1.05 }),
  ]),
  measure('pairs', [
    row('share', 'connected pairs of 48 roots, one publisher', '×', { atMost: 0.5 }),
    row('early', '  just after their start', '×'),
  ]),
  measure('many', [
    row('startS', '100 roots start', 's'),
    row('subscribeS', 'they subscribe, until the first message', 's'),
    row('over', '  over their start', '×', { atMost: 0.25 }),
    row('seed', "an idle seed's connections", '', { atMost: 40 }),
    row('cpu', 'CPU of a root with calls and messages', '%'),
    row('knownS', 'ten crashes among them, until all know', 's', { atMost: 10 }),
    row('calls', 'calls to the service and to entities', ''),
    row('failures', '  that failed', '', NONE),
    row('lost', 'lost messages', '', NONE),
    row('removed', 'living roots declared dead, with 11 killed', '', NONE),
    row('ran', 'roots that ran all this without a fault', '', { atLeast: 100 }),
  ]),
  measure('most', [
    row('mostRoots', 'roots with a topic and a service', '', { atLeast: 200 }),
    row('mostCalls', '  calls of the survivors', ''),
    row('mostFailures', '  failed calls', '', NONE),
    row('mostLost', '  lost messages', '', NONE),
    row('mostRemoved', '  living roots declared dead, with 11 killed', '', NONE),
  ]),
]

function measure(what: 'idle' | 'pairs' | 'many' | 'most', rows: readonly RowPlan[]): Measure {
  return {
    id: `roots-${what}`,
    pairs: ['roots'],
    once: { timeoutMs: 90 * 60_000 },
    whyNot: () => whyNoNetwork() ?? whyNoPostgres(),
    command: () => ({ type: 'roots', what }),
    rows,
  }
}

function row(metric: string, name: string, unit: string, bound?: Omit<Target, 'of'>): RowPlan {
  const targets = bound === undefined ? [] : [{ of: 'value', ...bound } as const]
  return { id: `roots-${metric}`, name, unit, metric, ours: 'roots', base: 'none', targets }
}
