import type { ActorRef } from '../../index.ts'
import type { MeshEvent } from '../../observe.ts'
import type { GoneView, MeshModel } from '../kit/model/mesh-model.ts'
import { REPEAT_MS, repeatKey } from '../kit/model/repeats.ts'
import { showEvent } from '../kit/output/show-event.ts'
import { shortId, showMs, showName, showTime, visible } from '../kit/output/text.ts'
import type { GridColumn, GridRow } from '../kit/views/grid.ts'
import { span, type Tone } from '../kit/views/line.ts'

/** Matching events, newest first. */
export function eventRows(model: MeshModel, filter: string): GridRow<MeshEvent>[] {
  const wanted = filter.normalize().toLowerCase()
  return model.events
    .map((event) => ({ key: keyOf(event), value: event }))
    .filter(({ value }) => wanted === '' || sentenceOf(model, value).normalize().toLowerCase().includes(wanted))
    .toReversed()
}

/** Events for the small pane, without redundant ones and link changes. */
export function notableRows(model: MeshModel): GridRow<MeshEvent>[] {
  return eventRows(model, '').filter(({ value }) => isNotable(value))
}

function isNotable(event: MeshEvent): boolean {
  if (event.type === 'linkUp' || event.type === 'linkDown') return false
  // For a child actor, its parent's event has more detail.
  return (event.type !== 'up' && event.type !== 'down') || event.actor.parent === undefined
}

/** Describes an event, with its repeat count. */
export function eventText(model: MeshModel, event: MeshEvent): string {
  const repeat = model.repeat(event)
  const often = repeat === undefined ? '' : `${repeat.times} times in ${showMs(event.at - repeat.since)}: `
  return often + sentenceOf(model, event)
}

function sentenceOf(model: MeshModel, event: MeshEvent): string {
  return showEvent(model.instances.withHosts(event))
}

export function eventColumns(model: MeshModel, now: number): readonly GridColumn<MeshEvent>[] {
  return [
    { title: 'TIME', width: 12, rank: 1, cell: ({ at }) => span(showTime(at, now), 'dim') },
    { title: 'EVENT', width: 12, wide: true, rank: 0, cell: (event) => span(eventText(model, event), toneOf(event)) },
  ]
}

/** The actor that an event concerns. */
export function actorOf(event: MeshEvent): ActorRef | undefined {
  if ('child' in event) return event.child
  if ('target' in event) return event.target
  if ('peer' in event) return event.peer
  return 'actor' in event ? event.actor : undefined
}

function keyOf(event: MeshEvent): string {
  const repeated = repeatKey(event)
  if (repeated !== undefined) return `${repeated} ${Math.floor(event.at / REPEAT_MS)}`
  if ('seq' in event) return `${event.actor.id} ${event.seq}`
  return `${event.at} ${event.type} ${actorOf(event)?.id ?? ''}`
}

function toneOf(event: MeshEvent): Tone {
  switch (event.type) {
    case 'down':
      return event.why === 'left' ? 'plain' : 'bad'
    case 'ended':
      return event.outcome === 'failed' ? 'bad' : 'plain'
    case 'suspected':
    case 'silent':
    case 'forced':
    case 'conflict':
    case 'breach':
      return 'bad'
    case 'restarting':
    case 'lagged':
    case 'accused':
      return 'warn'
    case 'act':
    case 'arbiter':
      return 'accent'
    default:
      return 'plain'
  }
}

/** Departed actors, newest first. */
export function goneRows(model: MeshModel, filter: string): GridRow<GoneView>[] {
  const wanted = filter.normalize().toLowerCase()
  return model.gone
    .filter(({ name, id, why }) => `${name} ${id} ${why}`.normalize().toLowerCase().includes(wanted))
    .map((gone) => ({ key: `${gone.id} ${gone.at}`, value: gone }))
}

export function goneColumns(now: number): readonly GridColumn<GoneView>[] {
  return [
    { title: 'TIME', width: 12, rank: 2, cell: ({ at }) => span(showTime(at, now), 'dim') },
    { title: 'GONE', width: 12, rank: 0, cell: (gone) => span(showName(gone), 'strong') },
    { title: 'ID', width: 8, rank: 3, cell: ({ id }) => span(shortId(id), 'dim') },
    { title: 'REASON', width: 16, wide: true, rank: 1, cell: ({ why }) => visible(why) },
  ]
}
