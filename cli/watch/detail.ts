import type { FunctionStats } from '../../index.ts'
import type { ActorTree, ActorVitals, ChildTree } from '../../observe.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { showCalled } from '../../node/actor/show-key.ts'
import type { ActorView } from '../kit/model/mesh-model.ts'
import {
  labelsOf,
  shortId,
  showBytes,
  showCount,
  showMs,
  showName,
  showRate,
  showShare,
  showTime,
  showUs,
  visible,
} from '../kit/output/text.ts'
import { FEATURE_VIEWS } from '../feature-views/features.ts'
import { drawGrid, type GridColumn, type GridRow, numeric } from '../kit/views/grid.ts'
import { healthOf } from '../feature-views/health.ts'
import { PATTERN_COLUMNS, patternRowsOf } from './pattern-list.ts'
import type { ScreenData } from './screen-data.ts'
import { streamColumns } from './stream-list.ts'
import { cell, type Line, plain, rule, span } from '../kit/views/line.ts'

/** The lines of an actor's detail view. */
export function detailLines(id: string, seen: ScreenData, columns: number): Line[] {
  const actor = seen.model.actor(id)
  if (actor === undefined) {
    const gone = seen.model.gone.find((one) => one.id === id)
    return [[span(`  it is gone: ${visible(gone?.why ?? 'reason unknown')}`, 'bad')]]
  }
  const { member, vitals } = actor
  const functions = (vitals?.stats.functions ?? []).map((value) => ({ key: value.id, value }))
  const streams = (vitals?.streams ?? []).map((stream, i) => ({ key: String(i), value: { at: member, stream } }))
  const told = seen.tree?.id === id ? seen.tree : undefined
  return [
    ...factLines(actor, seen),
    ...table('functions that were called', FUNCTION_COLUMNS, functions, columns),
    ...section('latest errors', errorLines(actor, seen.now), columns),
    ...table('pools, services and topics', PATTERN_COLUMNS.slice(1), patternRowsOf(actor), columns),
    ...featureSections(actor, columns),
    ...table('streams', streamColumns(seen.now).slice(1), streams, columns),
    ...(told?.tree === undefined ? [] : treeLines(told.tree, seen.now, columns)),
    ...(told?.silent === undefined
      ? []
      : [rule('activity', columns), [span(`  no answer: ${visible(told.silent)}`, 'warn')]]),
    ...section('connections', (vitals?.connections ?? []).map(connectionLine), columns),
  ]
}

/** A section with no lines is left out, and so is a table with no rows. */
function section(title: string, lines: readonly Line[], columns: number): Line[] {
  return lines.length === 0 ? [] : [rule(title, columns), ...lines]
}

function featureSections(actor: ActorView, columns: number): Line[] {
  const sections = FEATURE_VIEWS.flatMap(({ watch }) => watch?.section ?? [])
  return sections.flatMap(({ title, lines }) => section(title, lines(actor), columns))
}

function table<T>(
  title: string,
  fields: readonly GridColumn<T>[],
  rows: readonly GridRow<T>[],
  columns: number,
): Line[] {
  if (rows.length === 0) return []
  return section(title, drawGrid(fields, rows, { columns, rows: rows.length + 1 }, undefined, ''), columns)
}

function factLines(actor: ActorView, { model, now }: ScreenData): Line[] {
  const { member, vitals, rates, silent, rttMs } = actor
  const nameOf = (id: string): string => visible(model.actor(id)?.member.name ?? '') || shortId(id)
  const facts: (readonly [string, string])[] = [
    ['id', visible(member.id)],
    ['parent', member.parent === null ? '' : nameOf(member.parent)],
    ['root', member.parent === null ? '' : nameOf(member.root)],
    ['up for', showMs(Math.max(0, now - member.incarnation))],
    ['round trip', rttMs === undefined ? '' : showMs(rttMs)],
    ['does not answer', silent === undefined ? '' : visible(silent)],
    ['version', visible(member.version ?? '')],
    ['shipped code', visible(shortVersion(vitals?.code ?? ''))],
    ['tags', visible(labelsOf(member).join(' '))],
    ['serves', visible(member.modules.join(', '))],
  ]
  if (vitals !== undefined) {
    const { stats, memory, cpu, eventLoop, discovery, children } = vitals
    const late = eventLoop.delayMs === null ? '' : `, timers late by ${showMs(eventLoop.delayMs.p99)} at most (p99)`
    facts.push(
      [
        'process',
        `${vitals.pid} on ${visible(vitals.host)}, ${visible(vitals.platform)}, Node ${visible(vitals.versions.node)}`,
      ],
      ['CPU', `${showShare(cpu.share)}, event loop busy ${showShare(eventLoop.utilization)}${late}`],
      [
        'memory',
        `${showBytes(memory.rssBytes)}, heap ${showBytes(memory.heapUsedBytes)} of ${showBytes(memory.heapTotalBytes)}`,
      ],
      [
        'calls served',
        `${showRate(rates?.served)}/s, ${stats.served.started} in all, ${stats.served.inFlight} now, ${stats.served.failed} failed`,
      ],
      [
        'calls made',
        `${showRate(rates?.made)}/s, ${stats.made.started} in all, ${stats.made.inFlight} now, ${stats.made.failed} failed`,
      ],
      [
        'bytes',
        `${showBytes(Math.round(rates?.bytesIn ?? 0))}/s in, ${showBytes(Math.round(rates?.bytesOut ?? 0))}/s out`,
      ],
      [
        'children',
        `${children.running} run, ${children.starting} start, ${children.restarting} restart; ${showCount(children.restarts, 'restart')} so far`,
      ],
      [
        'mesh',
        `knows ${showCount(discovery.actors, 'actor')}, ${showCount(discovery.links, 'neighbour')}, hears ${showShare(discovery.heard)}`,
      ],
      ['log', `from ${vitals.logLevel} on; l follows it`],
      ...FEATURE_VIEWS.flatMap(({ watch }) => watch?.facts?.(vitals) ?? []),
    )
  }
  const health = healthOf(actor)
  return [
    [span(`  ${'health'.padEnd(15)} `, 'dim'), health, span(actor.arbiter ? ', the arbiter' : '')],
    ...facts
      .filter(([, value]) => value !== '')
      .map(([name, value]): Line => [span(`  ${name.padEnd(15)} `, 'dim'), span(value)]),
  ]
}

const FUNCTION_COLUMNS: readonly GridColumn<FunctionStats>[] = [
  { title: 'FUNCTION', width: 14, wide: true, rank: 0, cell: ({ id }) => visible(id) },
  numeric('CALLS', { width: 9, rank: 1 }, ({ started }) => String(started)),
  numeric('NOW', { width: 5, rank: 3 }, ({ inFlight }) => String(inFlight)),
  numeric('FAILED', { width: 7, rank: 2 }, ({ failed }) => span(String(failed), failed > 0 ? 'bad' : 'plain')),
  numeric('P50', { width: 7, rank: 5 }, ({ latency }) => showUs(latency.count === 0 ? undefined : latency.p50Us)),
  numeric('P99', { width: 7, rank: 4 }, ({ latency }) => showUs(latency.count === 0 ? undefined : latency.p99Us)),
]

function errorLines({ errors }: ActorView, now: number): Line[] {
  if (errors === undefined) return []
  if (errors.missing !== null) return [[span(`  ${errors.missing}`, 'warn')]]
  return errors.recent.flatMap(({ at, functionId, caller, count, text }): Line[] => [
    [span(`  ${showTime(at, now)} ${visible(functionId)} for ${showName(caller)}, ${showCount(count, 'time')}`, 'dim')],
    [span(`    ${visible(text)}`, 'bad')],
  ])
}

function treeLines(tree: ActorTree, now: number, columns: number): Line[] {
  const age = (since: number): string => showMs(Math.max(0, now - since))
  const waits = tree.waits.map(({ what, since }) => plain(`  ${visible(what)}, for ${age(since)}`))
  const serves = tree.serves.map(({ caller, since, ...call }) =>
    plain(`  ${visible(showCalled(call))} for ${showName(caller)}, for ${age(since)}`),
  )
  const children = tree.nurseries.flatMap((nursery) => [
    ...nursery.children.map((child) => childLine(child, age)),
    ...nursery.ended.map(({ name, outcome, why, restarts }): Line => [
      span(
        `  ${visible(name)} ${outcome === 'done' ? 'was done' : outcome}${why === undefined ? '' : `: ${visible(why)}`}${restarts === 0 ? '' : `, after ${showCount(restarts, 'restart')}`}`,
        outcome === 'failed' ? 'bad' : 'dim',
      ),
    ]),
  ])
  return [
    ...section('it waits for', waits, columns),
    ...section('incoming calls', serves, columns),
    ...section('it supervises', children, columns),
    ...(tree.cancelled === undefined ? [] : [[span(`  it was cancelled: ${visible(tree.cancelled)}`, 'warn')]]),
  ]
}

function childLine(child: ChildTree, age: (since: number) => string): Line {
  const { name, kind, outcome, restarts, lastRestart, since, silent } = child
  const again =
    lastRestart === undefined
      ? ''
      : `; ${showCount(restarts, 'restart')}, the last one because: ${visible(lastRestart.why)}`
  const mute = silent === undefined ? '' : `; no answer: ${visible(silent)}`
  return [
    span(`  ${visible(name)}`, 'strong'),
    span(` ${kind}, ${outcome} for ${age(since)}${again}${mute}`, outcome === 'running' ? 'plain' : 'warn'),
  ]
}

function connectionLine({
  peer,
  address,
  direction,
  relayed,
  relay,
  streams,
}: ActorVitals['connections'][number]): Line {
  return [
    span(`  ${cell(showName(peer), 16)} `),
    span(
      `${direction}${relayed ? ', relayed' : ''}${relay ? ` by ${visible(relay.name)}` : ''}, ${showCount(streams, 'stream')}, ${visible(address)}`,
      'dim',
    ),
  ]
}
