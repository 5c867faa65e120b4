import type { Measure } from './runner/measure.ts'
import type { ValueName } from './values.ts'

/** CPU time of one echo, in both processes together. */
export const CPU_MEASURES: readonly Measure[] = [
  {
    id: 'metrics',
    // The `greenroom` pair would be warmer from the earlier rows.
    pairs: ['metrics', 'unmetered'],
    command: (windowMs) => ({ type: 'cpu', windowMs }),
    rows: [
      {
        id: 'metrics',
        name: 'CPU of a call with metrics (floor: without)',
        unit: 'µs',
        metric: 'us',
        ours: 'metrics',
        base: 'unmetered',
        targets: [{ of: 'ratio', atMost: 1.15 }],
      },
    ],
  },
  againstJson('records-20', 'CPU to echo 20 records (fork with JSON)', 1.2),
  againstJson('records-1000', '  1,000 records', 1.2),
  againstJson('records-20000', '  20,000 records', 1.2),
  againstJson('texts', '  1,500 records with a sentence or two', 1.3),
  againstJson('texts-accents', '  the same with accents', 1.3),
  againstJson('dictionary', '  a dictionary of 10,000 keys'),
  againstJson('text', '  1 MB of text'),
  againstJson('floats', '  a Float64Array of 100,000'),
  againstJson('key-sets', '  4,000 objects with 1,024 key sets', 1.5),
  againstJson('unique-keys', '  2,000 objects that share no key', 1.5),
]

function againstJson(value: ValueName, name: string, atMost?: number): Measure {
  const id = `values-${value}`
  return {
    id,
    pairs: ['greenroom', 'ipc'],
    command: (windowMs) => ({ type: 'cpu', value, windowMs }),
    rows: [
      {
        id,
        name,
        unit: 'µs',
        metric: 'us',
        base: 'ipc',
        targets: atMost === undefined ? [] : [{ of: 'ratio', atMost }],
      },
    ],
  }
}
