// Turns the model's actors into the rows that a page shows. Control characters are escaped here.
import { hostIdIn, withoutDeploymentGroups } from '../../discovery/records/instance-group.ts'
import type { FunctionDescription } from '../../index.ts'
import type { ActorVitals } from '../../observe.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { ActorView, MeshModel } from '../kit/model/mesh-model.ts'
import type { ShownLine } from '../kit/model/log-follower.ts'
import { patternKey } from '../kit/model/rates.ts'
import { showMs, visible } from '../kit/output/text.ts'
import { healthOf } from '../feature-views/health.ts'
import { shownPatterns } from '../feature-views/shown-patterns.ts'
import { featureFields } from './feature-fields.ts'
import type { ActorDetail, ActorRow, LogRow, Reading, TreeLink } from '../kit/routes/messages.ts'
import { refOf } from '../kit/routes/ref-of.ts'

/** The terminal's labels are cut to fit a column. */
const HEALTH_WORDS: Readonly<Record<string, string>> = {
  unasked: 'not polled',
  drains: 'draining',
  late: 'lagging',
  nostore: 'no store',
}

const rows = new WeakMap<ActorView, ActorRow>()

/** Returns the same object for the same view. */
export function actorRow(actor: ActorView): ActorRow {
  const known = rows.get(actor)
  if (known !== undefined) return known
  const { member, silent, vitals } = actor
  const { text, tone } = healthOf(actor)
  const row: ActorRow = {
    ...refOf(member),
    parent: member.parent,
    root: member.root,
    deployedOn: member.parent === null ? hostIdIn(member.groups) : undefined,
    startedAt: member.incarnation,
    tags: member.tags.map(visible),
    groups: withoutDeploymentGroups(member.groups).map(visible),
    modules: member.modules.map(visible),
    health: HEALTH_WORDS[text] ?? text.toLowerCase(),
    tone,
    silent,
    ...featureFields((fields) => fields.actorRow?.(actor)),
    reading: vitals && readingOf(actor, vitals),
  }
  rows.set(actor, row)
  return row
}

function readingOf(actor: ActorView, vitals: ActorVitals): Reading {
  const { rates, askedAt } = actor
  return {
    at: askedAt,
    machine: visible(vitals.host),
    isThread: vitals.startMethod === 'thread',
    cpu: vitals.cpu.share,
    rss: vitals.memory.rssBytes,
    heap: vitals.memory.heapUsedBytes,
    served: rates?.served,
    made: rates?.made,
    failed: rates?.failed,
    ...latencyOf(rates?.latency),
    patterns: shownPatterns(vitals).map((one) => ({
      ...one,
      name: visible(one.name),
      rate: rates?.patterns[patternKey(one)],
    })),
    ...featureFields((fields) => fields.reading?.(actor)),
  }
}

export function logRow(line: ShownLine): LogRow {
  if ('missing' in line) return { at: line.at, level: 'gap', text: line.missing }
  const { at, level, area, text } = line
  return { at, level, text: (area === 'actor' ? text : `${area}: ${text}`).split('\n').map(visible).join('\n') }
}

function latencyOf(
  latency: { count: number; p50Us: number; p99Us: number } | null | undefined,
): Pick<Reading, 'p50Ms' | 'p99Ms'> {
  if (!latency?.count) return { p50Ms: undefined, p99Ms: undefined }
  return { p50Ms: latency.p50Us / 1_000, p99Ms: latency.p99Us / 1_000 }
}

/** The traffic between trees, busiest first. Both ends count it; the end that has seen more is taken. */
export function linksOf(model: MeshModel): TreeLink[] {
  const ends = new Map<string, { own: string; other: string; calls: number; sent: number; received: number }>()
  for (const { member, rates } of model.actors)
    for (const { root, calls, bytesSent, bytesReceived } of rates?.traffic ?? []) {
      if (model.actor(root) === undefined) continue
      const end = ends.getOrInsert(member.root + root, {
        own: member.root,
        other: root,
        calls: 0,
        sent: 0,
        received: 0,
      })
      end.calls += calls
      end.sent += bytesSent
      end.received += bytesReceived
    }
  const links = new Map<string, TreeLink>()
  for (const { own, other, calls, sent, received } of ends.values()) {
    const pair = own < other ? own + other : other + own
    const bytes = Math.round(sent + received)
    const [from, to] = sent >= received ? [own, other] : [other, own]
    if (bytes > (links.get(pair)?.bytes ?? 0)) links.set(pair, { from, to, calls, bytes })
  }
  return [...links.values()].sort((a, b) => b.bytes - a.bytes)
}

export function actorDetail(
  { member, rttMs, errors }: ActorView,
  vitals: ActorVitals,
  exposed: readonly FunctionDescription[],
): ActorDetail {
  const { stats, versions, eventLoop } = vitals
  const called = new Map(stats.functions.map((one) => [one.id, one]))
  const facts = Object.entries({
    'Peer id': member.id,
    Machine: `${vitals.host} (${vitals.platform}, ${vitals.arch})`,
    Process: `${vitals.pid}${vitals.startMethod === 'thread' ? ', as a thread' : ''}`,
    Version: versions.program,
    'Shipped code': vitals.code === undefined ? null : shortVersion(vitals.code),
    Runtime: `greenroom ${versions.greenroom}, Node ${versions.node}`,
    'Loop delay': eventLoop.delayMs && `${showMs(eventLoop.delayMs.p99)} (p99)`,
    'Round trip': rttMs === undefined ? null : showMs(rttMs),
    'Child restarts': vitals.children.restarts > 0 ? String(vitals.children.restarts) : null,
  })
  return {
    id: member.id,
    logLevel: vitals.logLevel,
    facts: facts.flatMap(([label, value]) => (value === null ? [] : [[label, visible(value)] as const])),
    functions: [...stats.functions, ...exposed.filter(({ id }) => !called.has(id))].map(({ id, kind }) => {
      const { started = 0, failed = 0, inFlight = 0, latency } = called.get(id) ?? {}
      return { id: visible(id), kind, started, failed, inFlight, ...latencyOf(latency) }
    }),
    errors: (errors?.recent ?? []).map(({ functionId, text, count, at, caller }) => ({
      functionId: visible(functionId),
      text: visible(text),
      count,
      at,
      caller: refOf(caller),
    })),
    errorsMissing: errors?.missing ?? undefined,
    streams: vitals.streams.map(({ functionId, peer, role, itemsSent, itemsReceived, credit, queued }) => ({
      functionId: visible(functionId),
      peer: refOf(peer),
      role,
      sent: itemsSent,
      received: itemsReceived,
      credit,
      queued,
    })),
    connections: vitals.connections.map(({ peer, address, relayed, relay }) => ({
      peer: refOf(peer),
      address: visible(address.replace(/\/p2p\/\w+$/, '')),
      relayed,
      ...(relay && { relay: refOf(relay) }),
    })),
    leftOut: vitals.leftOut,
  }
}
