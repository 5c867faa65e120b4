import { labelsOf, shortId, showBytes, showMs, showRate, showShare, showUs, visible } from '../kit/output/text.ts'
import { type GridColumn, numeric } from '../kit/views/grid.ts'
import { healthOf } from '../feature-views/health.ts'
import { type Span, span } from '../kit/views/line.ts'
import type { ActorRow } from './actor-rows.ts'

/** The columns of the mesh and actors tabs. */
export function actorColumns(now: number): readonly GridColumn<ActorRow>[] {
  return [
    { title: 'ACTOR', width: 14, wide: true, rank: 0, cell: nameCell },
    { title: 'HEALTH', width: 7, rank: 1, cell: ({ actor }) => healthOf(actor) },
    numeric('CALLS/S', { width: 7, rank: 2 }, ({ actor: { rates } }) => showRate(rates?.served)),
    numeric('FAIL/S', { width: 6, rank: 3 }, failedCell),
    numeric('P50', { width: 7, rank: 9 }, ({ actor: { rates } }) => showUs(rates?.latency?.p50Us)),
    numeric('P99', { width: 7, rank: 4 }, ({ actor: { rates } }) => showUs(rates?.latency?.p99Us)),
    numeric('MADE/S', { width: 6, rank: 10 }, ({ actor: { rates } }) => showRate(rates?.made)),
    numeric('NOW', { width: 4, rank: 11 }, ({ actor: { vitals } }) => String(vitals?.stats.served.inFlight ?? '-')),
    numeric('STREAMS', { width: 7, rank: 8 }, ({ actor: { vitals } }) => String(vitals?.stats.streams.open ?? '-')),
    numeric('ITEMS/S', { width: 7, rank: 12 }, ({ actor: { rates } }) =>
      showRate(rates && rates.itemsIn + rates.itemsOut),
    ),
    numeric('CPU', { width: 5, rank: 5 }, ({ actor: { vitals } }) => showShare(vitals?.cpu.share)),
    numeric('MEMORY', { width: 7, rank: 6 }, ({ actor: { vitals } }) =>
      vitals === undefined ? '-' : showBytes(vitals.memory.rssBytes),
    ),
    numeric('LOOP', { width: 7, rank: 13 }, ({ actor: { vitals } }) => showMs(vitals?.eventLoop.delayMs?.p99)),
    numeric('RTT', { width: 7, rank: 7 }, ({ actor }) => (actor.member.parent === null ? showMs(actor.rttMs) : '')),
    numeric('RESTARTS', { width: 8, rank: 14 }, restartsCell),
    numeric('UP', { width: 10, rank: 15 }, ({ actor }) => showMs(Math.max(0, now - actor.member.incarnation))),
    { title: 'ID', width: 8, rank: 16, cell: ({ actor }) => span(shortId(actor.member.id), 'dim') },
    { title: 'HOST', width: 12, rank: 17, cell: ({ actor: { vitals } }) => visible(vitals?.host ?? '') },
    { title: 'VERSION', width: 8, rank: 18, cell: ({ actor: { member } }) => visible(member.version ?? '') },
    { title: 'TAGS', width: 16, rank: 19, cell: ({ actor }) => visible(labelsOf(actor.member).join(' ')) },
  ]
}

function nameCell({ actor, depth, hidden }: ActorRow): Span {
  const { member, arbiter } = actor
  const more = hidden === 0 ? '' : ` +${hidden}`
  const name = `${'  '.repeat(depth)}${depth === 0 ? '' : '└ '}${arbiter ? '*' : ''}${visible(member.name)}${more}`
  return span(name, member.parent === null ? 'strong' : 'plain')
}

function failedCell({ actor: { rates } }: ActorRow): Span {
  const text = showRate(rates?.failed)
  return span(text, (rates?.failed ?? 0) > 0 ? 'bad' : 'plain')
}

function restartsCell({ actor: { vitals } }: ActorRow): Span {
  const restarts = vitals?.children.restarts ?? 0
  return span(restarts === 0 ? '' : String(restarts), 'warn')
}
