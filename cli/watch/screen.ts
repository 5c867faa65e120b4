import type { LogLevel } from '../../observe.ts'
import { LEVELS } from '../kit/input/choices.ts'
import type { ShownLine } from '../kit/model/log-follower.ts'
import type { MeshModel } from '../kit/model/mesh-model.ts'
import { showCount, showName, showRate, showRef, showTime, showUs, visible, wrap } from '../kit/output/text.ts'
import { FEATURE_TABS, FEATURE_VIEWS } from '../feature-views/features.ts'
import { drawGrid, type GridColumn, type GridRow, rowsThatShow, type Size } from '../kit/views/grid.ts'
import { cutLine, fillLine, type Line, rule, span, type Tone, widthOfLine, withEnd } from '../kit/views/line.ts'
import { actorColumns } from './actor-columns.ts'
import { flatRows, treeRows } from './actor-rows.ts'
import { detailLines } from './detail.ts'
import { actorOf, eventColumns, eventRows, eventText, goneColumns, goneRows, notableRows } from './event-list.ts'
import { PATTERN_COLUMNS, patternRows } from './pattern-list.ts'
import { chosenRow, type Page, type Row } from './press.ts'
import type { ScreenData } from './screen-data.ts'
import { streamColumns, streamRows } from './stream-list.ts'
import { type Confirmation, type Tab, TABS, type ViewState } from './view-state.ts'

/** The minimum window size. */
const MIN_COLUMNS = 20
const MIN_ROWS = 5
/** From this width, the event pane is beside the tree instead of below it. */
const WIDE_COLUMNS = 132
/** The minimum height for showing the event pane. */
const ROOMY_ROWS = 12
/** Maximum lines for the full text of the selected row. */
const MAX_WHOLE_LINES = 5
/** Maximum lines for the notes below a feature's table. */
const MAX_NOTE_LINES = 4
/** Header and footer lines. */
const FRAME_ROWS = 3

const QUIT_HINT = '  ? help  q quit'

/** The tabs from the key 6 on. */
const OPTIONAL_TABS = ['pools, services and topics', ...FEATURE_TABS.map(({ name }) => name)]
const HELP_KEYS: readonly (readonly [string, string])[] = [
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
const HELP_LEGEND = [
  '* marks the arbiter. HEALTH: up; late (event loop delay of 100 ms or more);',
  ...FEATURE_VIEWS.flatMap(({ health }) => (health === undefined ? [] : `${health.label} (${health.meaning});`)),
  'unsure (some of its probes fail); SUSPECT (other roots cannot reach it);',
  'SILENT (no answer to this screen). P50, P99: latency of calls served since the',
  'last poll. CREDIT: items that a stream may send before it must wait.',
  'SIZE: workers, usable replicas or subscribers. FAILED of a topic: lost messages.',
]

const LOG_TONES: Readonly<Record<string, Tone>> = { error: 'bad', warn: 'warn', info: 'good' }

/** A rendered frame, and the page that key presses apply to. */
export interface Screen {
  /** One per window row, each within the window's width. */
  readonly lines: readonly Line[]
  readonly page: Page
}

/** Renders a frame. A pure function of its arguments. */
export function drawScreen(seen: ScreenData, view: ViewState, size: Size): Screen {
  const below = (id: string): number => belowOf(id, seen)
  if (size.columns < MIN_COLUMNS || size.rows < MIN_ROWS) {
    const lines = fill([[span(`needs ${MIN_COLUMNS} x ${MIN_ROWS}`)]], size)
    return { lines, page: { rows: [], shown: [], height: 1, length: 0, below } }
  }
  const waits = seen.waits ? wrap(visible(seen.waits), size.columns).slice(0, (size.rows - FRAME_ROWS) / 2) : []
  const body = { columns: size.columns, rows: size.rows - FRAME_ROWS - waits.length }
  const { lines, ...page } = view.helping ? helpBody(body) : drawBody(seen, view, body)
  const top = [header(seen, view, size.columns), ...waits.map((text) => [span(text, 'warn')])]
  const whole = [...top, secondLine(seen, view, size.columns), ...fill(lines, body)]
  const screen = fill([...whole, footer(seen, view, chosenRow(view, page) !== undefined, size.columns)], size)
  return { lines: screen, page: { ...page, below } }
}

type Body = { readonly lines: readonly Line[] } & Omit<Page, 'below'>

function helpBody({ columns, rows }: Size): Body {
  return { lines: helpLines(columns, rows), rows: [], shown: [], height: rows, length: 0 }
}

function drawBody(seen: ScreenData, view: ViewState, size: Size): Body {
  if (view.log !== undefined) {
    const writesFrom = seen.model.actor(view.log.actor.id)?.vitals?.logLevel
    const lines = logLines(seen.log, view.log.level, seen.now, size.columns, writesFrom)
    const end = Math.max(0, lines.length - view.log.back)
    const shown = lines.slice(Math.max(0, end - size.rows), Math.max(end, size.rows))
    return { lines: shown, rows: [], shown: [], height: size.rows, length: lines.length }
  }
  if (view.detail !== undefined) {
    const lines = detailLines(view.detail.actor.id, seen, size.columns)
    const from = Math.max(0, Math.min(view.detail.offset, lines.length - size.rows))
    return { lines: lines.slice(from, from + size.rows), rows: [], shown: [], height: size.rows, length: lines.length }
  }
  if (view.tab !== 'mesh') return drawTab(seen, view, view.tab, size)
  if (size.columns >= WIDE_COLUMNS) return drawWide(seen, view, size)
  if (size.rows < ROOMY_ROWS) return drawTab(seen, view, 'mesh', size)
  const eventCount = Math.max(4, Math.floor(size.rows / 4))
  const top = { columns: size.columns, rows: size.rows - eventCount }
  const tree = drawTab(seen, view, 'mesh', top)
  return { ...tree, lines: [...fill(tree.lines, top), ...eventPane(seen, { ...size, rows: eventCount })] }
}

/** The tree on the left; streams, departed actors and events on the right. */
function drawWide(seen: ScreenData, view: ViewState, size: Size): Body {
  const left = { columns: Math.floor(size.columns * 0.58), rows: size.rows }
  const right = size.columns - left.columns - 1
  const tree = drawTab(seen, view, 'mesh', left)
  const third = Math.floor(size.rows / 3)
  const panes = [
    ...fill(streamPane(seen, { columns: right, rows: third }), { columns: right, rows: third }),
    ...fill(gonePane(seen, { columns: right, rows: third }), { columns: right, rows: third }),
    ...eventPane(seen, { columns: right, rows: size.rows - 2 * third }),
  ]
  const lines = fill(tree.lines, left).map((line, i) => [...fillLine(line, left.columns + 1), ...(panes[i] ?? [])])
  const streaming = streamRows(seen.model, '').slice(0, third)
  return { ...tree, lines, shown: [...tree.shown, ...streaming.map(({ value }) => value.at.id)] }
}

function eventPane({ model, now }: ScreenData, size: Size): Line[] {
  const list = drawGrid(eventColumns(model, now), notableRows(model), size, undefined, 'nothing yet')
  return [rule('events', size.columns), ...list.slice(1)]
}

function streamPane(seen: ScreenData, { columns, rows }: Size): Line[] {
  const all = streamRows(seen.model, '')
  const list = drawGrid(streamColumns(seen.now), all, { columns, rows: rows - 1 }, undefined, 'none is open')
  return [rule(`${showCount(all.length, 'stream end')} open`, columns), ...list]
}

function gonePane(seen: ScreenData, { columns, rows }: Size): Line[] {
  const list = drawGrid(goneColumns(seen.now), goneRows(seen.model, ''), { columns, rows }, undefined, 'nobody')
  return [rule('gone', columns), ...list.slice(1)]
}

function drawTab(seen: ScreenData, view: ViewState, tab: Tab, size: Size): Body {
  const { model, now } = seen
  const list = <T>(
    columns: readonly GridColumn<T>[],
    rows: readonly GridRow<T>[],
    actor: (value: T) => Row['actor'],
    empty: string,
    whole?: (value: T) => string,
    notes: readonly Line[] = [],
  ): Body => {
    const all = rows.map(({ key, value }) => ({ key, actor: actor(value) }))
    const chosen = chosenRow(view, { rows: all })?.key
    const text = rows.flatMap(({ key, value }) => (key === chosen && whole !== undefined ? whole(value) : []))
    const below = size.rows < ROOMY_ROWS ? [] : [...notes, ...text.flatMap((one) => wholeText(one, size.columns))]
    const grid = { columns: size.columns, rows: size.rows - below.length }
    const lines = [...fill(drawGrid(columns, rows, grid, chosen, empty), grid), ...below]
    const shown = rowsThatShow(all, grid.rows, chosen).flatMap((row) => row.actor?.id ?? [])
    return { lines, rows: all, shown, height: Math.max(1, grid.rows - 1), length: rows.length }
  }
  const none = view.filter === '' ? 'no actor is running' : `nothing matches '${visible(view.filter)}': Esc shows all`
  const live = (actor: Row['actor']): Row['actor'] =>
    actor === undefined || model.actor(actor.id) === undefined ? undefined : actor
  switch (tab) {
    case 'mesh':
      return list(actorColumns(now), treeRows(model, view), ({ actor }) => actor.member, none)
    case 'actors':
      return list(actorColumns(now), flatRows(model, view), ({ actor }) => actor.member, none)
    case 'streams':
      return list(streamColumns(now), streamRows(model, view.filter), ({ at }) => at, 'no stream is open')
    case 'patterns':
      return list(
        PATTERN_COLUMNS,
        patternRows(model, view.filter),
        ({ actor }) => actor.member,
        'no pool, service or topic is in use',
      )
    case 'events':
      return list(
        eventColumns(model, now),
        eventRows(model, view.filter),
        (event) => live(actorOf(event)),
        'nothing yet',
        (event) => eventText(model, event),
      )
    case 'gone':
      return list(
        goneColumns(now),
        goneRows(model, view.filter),
        () => undefined,
        'no actor has ended',
        ({ name, id, why }) => `${showRef({ name, id })}: ${visible(why)}`,
      )
    default: {
      const { columns, rows, actorId, whyEmpty, fullText, notes } = FEATURE_TABS.find(({ name }) => name === tab)!
      const matching = rows(model, view.filter)
      return list(
        columns,
        matching,
        (row) => model.actor(actorId(row) ?? '')?.member,
        view.filter === '' ? whyEmpty(model) : none,
        (row) => fullText(row, now),
        notes?.(matching.map(({ value }) => value)).slice(0, MAX_NOTE_LINES),
      )
    }
  }
}

/** The selected row's full text, wrapped. */
function wholeText(text: string, columns: number): Line[] {
  const lines = wrap(text, columns - 2).slice(0, MAX_WHOLE_LINES)
  return [rule('selected', columns), ...lines.map((line) => [span(`  ${line}`)])]
}

function header({ mesh, model, now }: ScreenData, { paused }: ViewState, columns: number): Line {
  const roots = model.actors.filter(({ member }) => member.parent === null).length
  const { arbiter } = model
  const rules =
    arbiter === null ? span('no arbiter', 'warn') : span(`arbiter ${showName(arbiter)}, term ${arbiter.term}`, 'accent')
  const counts = `${showCount(roots, 'root')}, ${showCount(model.actors.length, 'actor')}`
  const left: Line = [span(visible(mesh), 'strong'), span(`  ${counts}  `), rules]
  return withEnd(left, [span(paused ? 'PAUSED ' : '', 'warn'), span(showTime(now, now).slice(0, 8))], columns)
}

function secondLine(seen: ScreenData, view: ViewState, columns: number): Line {
  const [where, all] = [whereLine(seen, view), totals(seen)]
  // In a narrow window the latency is dropped first.
  return withEnd(where, widthOfLine([...where, ...all]) < columns ? all : all.slice(0, -1), columns)
}

function whereLine({ model }: ScreenData, view: ViewState): Line {
  const { detail, log } = view
  if (view.helping) return [span('help', 'strong')]
  if (log !== undefined)
    return [
      span(`log of ${showRef(log.actor)}`, 'strong'),
      span(` from ${log.level} on${log.back > 0 ? `, ${log.back} lines back` : ''}`),
    ]
  if (detail !== undefined) return [span(showRef(detail.actor), 'strong')]
  const tabs = TABS.flatMap((tab, i): Line => {
    const [gap, label] = [span(i === 0 ? '' : ' '), `${i + 1} ${tab}`]
    if (tab === view.tab) return [gap, span(`[${label}]`, 'strong')]
    return isUnused(tab, model) ? [] : [gap, span(label, 'dim')]
  })
  const order = view.order === 'age' && !view.reversed ? '' : ` by ${view.order}${view.reversed ? ', reversed' : ''}`
  const filter = view.filter === '' ? '' : ` /${visible(view.filter)}`
  return [...tabs, span(order + filter, 'accent')]
}

/** The tab bar leaves out these tabs, though their keys work. */
function isUnused(tab: Tab, model: MeshModel): boolean {
  if (tab === 'patterns') return patternRows(model, '').length === 0
  return FEATURE_TABS.some(({ name, rows }) => name === tab && rows(model, '').length === 0)
}

/** Call rates and the worst latency across the mesh. */
function totals({ model }: ScreenData): Line {
  let [served, failed, p99Us] = [0, 0, 0]
  for (const { rates } of model.actors) {
    served += rates?.served ?? 0
    failed += rates?.failed ?? 0
    p99Us = Math.max(p99Us, rates?.latency?.p99Us ?? 0)
  }
  return [
    span(`${showRate(served)} calls/s `),
    span(`${showRate(failed)} fail/s `, failed > 0 ? 'bad' : 'plain'),
    span(`p99 ${showUs(p99Us === 0 ? undefined : p99Us)}`),
  ]
}

function belowOf(id: string, { model }: ScreenData): number {
  const below = Map.groupBy(model.actors, ({ member }) => member.parent)
  const count = (of: string): number => (below.get(of) ?? []).reduce((sum, { member }) => sum + 1 + count(member.id), 0)
  return count(id)
}

function fill(lines: readonly Line[], { columns, rows }: Size): Line[] {
  return Array.from({ length: rows }, (_, i) => cutLine(lines[i] ?? fillLine([], 1), columns))
}

/** The last line: a confirmation prompt, the filter input, a status message or key hints. */
function footer(seen: ScreenData, view: ViewState, hasRow: boolean, columns: number): Line {
  if (view.asking !== undefined) return question(view.asking, columns)
  if (view.typing !== undefined)
    return cutLine(
      [span(`filter: ${visible(view.typing)}_`, 'strong'), span('  Enter keeps it, Esc shows all', 'dim')],
      columns,
    )
  if (seen.note !== undefined) return cutLine([span(seen.note.text, seen.note.bad ? 'bad' : 'good')], columns)
  if (view.helping) return cutLine([span('any key goes back, q quits', 'dim')], columns)
  // Keep the quit hint visible in the narrowest window.
  return [...cutLine([span(keyHints(view, hasRow), 'dim')], columns - QUIT_HINT.length), span(QUIT_HINT, 'dim')]
}

function question({ act, actor, below, asked }: Confirmation, columns: number): Line {
  const who = showRef(actor)
  const also = below === 0 ? '' : ` and the ${showCount(below, 'actor')} below it`
  const [words, key] =
    asked === 1
      ? [`${act} ${who}${also}?`, 'y: yes, any other key: no']
      : [`really ${act} ${who}${also}?`, 'capital Y: yes, any other key: no']
  // Truncate a long name instead of the key hint.
  const room = Math.max(8, columns - key.length - 1)
  return cutLine([...cutLine([span(words, 'bad')], room), span(` ${key}`, 'strong')], columns)
}

function keyHints(view: ViewState, hasRow: boolean): string {
  if (view.log !== undefined) return 'Esc back  up/down scroll  f follow  v level  c cancel'
  if (view.detail !== undefined) return 'Esc back  l log  c cancel  X kill  up/down scroll'
  const ofRow = hasRow && view.tab !== 'gone' ? 'Enter look  l log  c cancel  ' : ''
  return `${ofRow}/ filter  s sort  space pause`
}

/** The help screen, truncated to fit. */
function helpLines(columns: number, rows: number): Line[] {
  const keys = HELP_KEYS.map(([key, does]): Line =>
    cutLine([span(` ${key.padEnd(15)} `, 'accent'), span(does)], columns),
  )
  const words = HELP_LEGEND.map((text): Line => cutLine([span(` ${text}`, 'dim')], columns))
  return [...keys, [span('')], ...words].slice(0, rows)
}

/** Formats the log entries at or above a level. An entry may take several lines. */
function logLines(
  log: readonly ShownLine[],
  level: LogLevel,
  now: number,
  columns: number,
  writesFrom?: LogLevel,
): Line[] {
  const from = LEVELS.indexOf(level)
  const lines = log.flatMap((line): Line[] => {
    const time = span(`${showTime(line.at, now)} `, 'dim')
    if ('missing' in line) return [[time, span(visible(line.missing), 'warn')]]
    if (LEVELS.indexOf(line.level) < from) return []
    const [first = '', ...rest] = line.text.split('\n').map(visible)
    const word = span(`${line.level.toUpperCase().padEnd(5)} `, LOG_TONES[line.level] ?? 'dim')
    return [[time, word, span(`${visible(line.area)}: ${first}`)], ...rest.map((text): Line => [span(`    ${text}`)])]
  })
  if (lines.length > 0) return lines.map((line) => cutLine(line, columns))
  const hint = writesFrom === undefined ? '' : `; it writes from ${writesFrom} on: 'greenroom level' changes that`
  return [cutLine([span(`  no line yet${hint}`, 'dim')], columns)]
}
