import { spawnSync } from 'node:child_process'
import { whyNoNetwork } from '../../test/hosts/support/network.ts'
import type { Measure, RowPlan } from '../runner/measure.ts'

export const SHIP_MEASURES: readonly Measure[] = [
  measure('edit', [
    row('edit', 'first result after a one-line edit', 'ms', 'ms'),
    row('edit-installed', '  with installed code', 'ms', 'floor'),
    row('edit-over', '  over that', '×', 'over', 2),
    row('edit-bytes', '  bytes that shipping adds on the link', 'bytes', 'bytes', 10_000),
  ]),
  measure('upload', [
    row('upload', 'first upload of zod, sharp and a sibling', 'ms', 'ms'),
    row('upload-tar', '  tar | zstd through a socket', 'ms', 'floor'),
    row('upload-over', '  over that', '×', 'over', 2),
  ]),
  measure('large', [
    row('large', 'first upload of ten times as much', 'ms', 'ms'),
    row('large-tar', '  tar | zstd through a socket', 'ms', 'floor'),
    row('large-over', '  over that', '×', 'over', 2),
    row('large-sender', '  peak memory of the sender', 'MB', 'sender'),
    row('large-sender-over', '    over that with the small project', '×', 'senderOver', 1.2),
    row('large-host', '  peak memory of the host', 'MB', 'host'),
    row('large-host-over', '    over that with the small project', '×', 'hostOver', 1.2),
  ]),
]

function measure(what: 'edit' | 'upload' | 'large', rows: readonly RowPlan[]): Measure {
  return {
    id: `ship-${what}`,
    pairs: ['ship'],
    whyNot: () => whyNoNetwork() ?? (spawnSync('zstd', ['--version']).status === 0 ? undefined : 'it needs zstd'),
    command: () => ({ type: 'ship', what }),
    rows,
  }
}

function row(id: string, name: string, unit: string, metric: string, atMost?: number): RowPlan {
  const targets = atMost === undefined ? [] : [{ of: 'value', atMost } as const]
  return { id: `ship-${id}`, name, unit, metric, ours: 'ship', base: 'none', targets }
}
