import type { Command } from '../driver.ts'
import type { Measure, RowPlan } from '../runner/measure.ts'

type What = Extract<Command, { type: 'pages' }>['what']

export const PAGE_MEASURES: readonly Measure[] = [
  measure('edits', [
    row('burst-actor', '200 calls at once to one key: from an actor', 'ms'),
    row('burst-page', '  from a page', 'ms'),
    row('burst-over', '    over the actor', '×', 1.5),
    row('view-bytes', 'a large view', 'bytes'),
    row('tick-bytes', '  a small change of it', 'bytes', 2_000),
  ]),
  measure('idle', [
    ...besideSocketIo('idle', 'idle CPU with 2,000 pages', '%', 3),
    ...besideSocketIo('resident', 'resident memory for each page', 'kB', 3),
    ...besideSocketIo('heap', 'heap for each page', 'kB'),
  ]),
  measure('change', besideSocketIo('change', 'CPU for a change, for each page', 'µs', 4)),
  measure('many', [
    ...besideFew('idle', "idle CPU with 10,000 users' pages", '%'),
    ...besideFew('resident', 'resident memory for each of 10,000', 'kB'),
    ...besideFew('heap', 'heap for each of 10,000', 'kB'),
    ...besideFew('change', 'CPU for a change, for each of 10,000', 'µs'),
  ]),
  measure('stuck', [
    row('delivery', 'a change reaches the last of 10,000 pages', 'ms'),
    row('delivery-stuck', '  beside 100 stuck pages', 'ms'),
    row('delivery-over', '    over that without them', '×', 1.2),
  ]),
]

function besideSocketIo(cost: string, name: string, unit: string, atMost?: number): RowPlan[] {
  return [
    row(`${cost}-socket.io`, `${name}: Socket.IO`, unit),
    row(`${cost}-users`, "  users' pages", unit),
    row(`${cost}-users-over`, '    over Socket.IO', '×', atMost),
    row(`${cost}-invited`, '  invited pages', unit),
    row(`${cost}-invited-over`, '    over Socket.IO', '×', atMost),
    row(`${cost}-subscribed`, '  invited pages with a topic', unit),
    row(`${cost}-subscribed-over`, '    over Socket.IO', '×', atMost),
  ]
}

function besideFew(cost: string, name: string, unit: string): RowPlan[] {
  return [row(`${cost}-many`, name, unit), row(`${cost}-many-over`, '  for each page, over that of 2,000', '×', 1.2)]
}

function measure(what: What, rows: readonly RowPlan[]): Measure {
  return { id: `pages-${what}`, pairs: ['pages'], command: (windowMs) => ({ type: 'pages', what, windowMs }), rows }
}

function row(metric: string, name: string, unit: string, atMost?: number): RowPlan {
  const targets = atMost === undefined ? [] : [{ of: 'value', atMost } as const]
  return { id: `pages-${metric}`, name, unit, metric, ours: 'pages', base: 'none', targets }
}
