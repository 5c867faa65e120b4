import { withoutDeploymentGroups } from '../../discovery/records/instance-group.ts'
import { type ActorView, byMetric, type MeshModel } from '../kit/model/mesh-model.ts'
import type { GridRow } from '../kit/views/grid.ts'
import type { ViewState } from './view-state.ts'

export interface ActorRow {
  readonly actor: ActorView
  readonly depth: number
  /** The number of collapsed descendants. */
  readonly hidden: number
}

type Choice = Pick<ViewState, 'filter' | 'order' | 'reversed' | 'folded'>

/** Each root with its tree. A filter keeps matching actors and their ancestors. */
export function treeRows(model: MeshModel, choice: Choice): GridRow<ActorRow>[] {
  const { filter, folded } = choice
  const compare = comparing(choice)
  const below = Map.groupBy(model.actors, ({ member: { parent } }) =>
    parent !== null && model.actor(parent) !== undefined ? parent : '',
  )
  const walk = (actor: ActorView, depth: number): { rows: ActorRow[]; count: number } => {
    const children = (below.get(actor.member.id) ?? []).toSorted(compare).map((child) => walk(child, depth + 1))
    const count = children.reduce((sum, one) => sum + one.count, 1)
    const rows = children.flatMap((one) => one.rows)
    if (folded.includes(actor.member.id) && filter === '') return { rows: [{ actor, depth, hidden: count - 1 }], count }
    return { rows: rows.length > 0 || matches(actor, filter) ? [{ actor, depth, hidden: 0 }, ...rows] : [], count }
  }
  return (below.get('') ?? [])
    .toSorted(compare)
    .flatMap((root) => walk(root, 0).rows)
    .map((row) => ({ key: row.actor.member.id, value: row }))
}

/** All matching actors as a flat list. */
export function flatRows(model: MeshModel, choice: Choice): GridRow<ActorRow>[] {
  return model.actors
    .filter((actor) => matches(actor, choice.filter))
    .toSorted(comparing(choice))
    .map((actor) => ({ key: actor.member.id, value: { actor, depth: 0, hidden: 0 } }))
}

/** Whether the filter matches an actor's name, metadata, host or id suffix. */
export function matches({ member, vitals }: ActorView, filter: string): boolean {
  if (filter === '') return true
  const wanted = filter.normalize().toLowerCase()
  const { name, tags, groups, modules, version } = member
  const said = [name, ...tags, ...withoutDeploymentGroups(groups), ...modules, version ?? '', vitals?.host ?? '']
  return member.id.endsWith(filter) || said.some((text) => text.normalize().toLowerCase().includes(wanted))
}

/** Sorts by descending metric, by name, or oldest first. */
function comparing({ order, reversed }: Pick<Choice, 'order' | 'reversed'>): (a: ActorView, b: ActorView) => number {
  const sign = reversed ? -1 : 1
  if (order === 'name') return (a, b) => sign * compareTexts(a.member.name, b.member.name) || byAge(a, b)
  if (order === 'age') return (a, b) => sign * byAge(a, b)
  return (a, b) => sign * byMetric(order, a, b) || byAge(a, b)
}

function byAge(a: ActorView, b: ActorView): number {
  return a.member.incarnation - b.member.incarnation || compareTexts(a.member.id, b.member.id)
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
