import { FEATURE_TABS, FEATURE_VIEWS } from '../feature-views/features.ts'
import { cutLine, type Line, span } from '../kit/views/line.ts'

/** The tabs from the key 6 on. */
const OPTIONAL_TABS = ['pools, services and topics', ...FEATURE_TABS.map(({ name }) => name)]
const KEYS: readonly (readonly [string, string])[] = [
  ['1 to 5, Tab', 'mesh, actors, streams, events, departed actors'],
  [OPTIONAL_TABS.map((_, i) => 6 + i).join(', '), OPTIONAL_TABS.join('; ')],
  ['up, down, j, k', 'selects a row, or scrolls; also PgUp, PgDn, Home, End'],
  ['Enter', 'opens the actor details; Esc goes back'],
  ['l', 'follows its log; v: next level; f: jump to the end'],
  ['c', 'cancels it, after two confirmations'],
  ['X', 'kills it, after two confirmations'],
  ['left, right', 'collapses or expands its children'],
  ['/', 'filters by name, id suffix, tag, group, module, machine'],
  ['s, r', 'changes the sort column; reverses the order'],
  ['space', 'pauses or resumes the screen'],
  ['q, Ctrl-C', 'quits'],
]
const WORDS = [
  '* marks the arbiter. HEALTH: up; late (event loop delay of 100 ms or more);',
  ...FEATURE_VIEWS.flatMap(({ health }) => (health === undefined ? [] : `${health.label} (${health.meaning});`)),
  'unsure (some of its probes fail); SUSPECT (other roots cannot reach it);',
  'SILENT (no answer to this screen). P50, P99: latency of calls served since the',
  'last poll. CREDIT: items that a stream may send before it must wait.',
  'SIZE: workers, usable replicas or subscribers. FAILED of a topic: lost messages.',
]

/** The help screen, truncated to fit. */
export function helpLines(columns: number, rows: number): Line[] {
  const keys = KEYS.map(([key, does]): Line => cutLine([span(` ${key.padEnd(15)} `, 'accent'), span(does)], columns))
  const words = WORDS.map((text): Line => cutLine([span(` ${text}`, 'dim')], columns))
  return [...keys, [span('')], ...words].slice(0, rows)
}
