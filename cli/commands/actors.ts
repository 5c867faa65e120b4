import type { ActorRef } from '../../index.ts'
import type { MemberSnapshot } from '../../observe.ts'
import { filterWhere } from '../kit/mesh/choose-actors.ts'
import { byId, instanceHost } from '../kit/mesh/instance-host.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { labelsOf, showName, showRef, visible } from '../kit/output/text.ts'
import type { Condition } from '../../discovery/lookup/conditions.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** A live actor, as `actors --json` prints it. */
export interface ActorReport {
  readonly name: string
  readonly id: string
  readonly status: MemberSnapshot['status']
  readonly arbiter: boolean
  /** The actor that started it; null for a root. */
  readonly parent: string | null
  /** The top actor of its tree. */
  readonly root: ActorRef
  /** The host that runs its root as an instance of a deployed folder; otherwise null. */
  readonly deployedOn: ActorRef | null
  readonly modules: readonly string[]
  readonly version: string | null
  readonly tags: readonly string[]
  readonly groups: readonly string[]
  readonly startedAt: number
  readonly addresses: readonly string[]
}

/** Prints the live actors of a mesh. Returns the exit code. */
export async function actors(options: InspectOptions['actors']): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const reports = readActors(meshView, options.where ?? [])
    if (output.json) await output.document(reports)
    else if (reports.length === 0) output.note('no actor matches')
    else for (const line of drawActors(reports)) await output.line(line)
  })
}

function readActors(meshView: MeshView, where: readonly Condition[]): ActorReport[] {
  const members = meshView.members()
  const known = byId(members)
  const arbiter = meshView.arbiter()?.id
  return filterWhere(members, where).map((member) => {
    const { name, id, status, parent, modules, version, tags, groups, incarnation, addresses } = member
    const root = { name: known.get(member.root)?.name ?? '', id: member.root }
    return {
      name,
      id,
      status,
      arbiter: id === arbiter,
      parent,
      root,
      deployedOn: instanceHost(member.root, known),
      modules,
      version,
      tags,
      groups,
      startedAt: incarnation,
      addresses,
    }
  })
}

/** Indents each actor under its parent, if that is listed. `*` marks the arbiter. */
export function drawActors(actors: readonly ActorReport[]): string[] {
  const shown = new Set(actors.map(({ id }) => id))
  const below = Map.groupBy(actors, ({ parent }) => (parent !== null && shown.has(parent) ? parent : undefined))
  const draw = (actor: ActorReport, depth: number): string[] => [
    drawActor(actor, depth),
    ...(below.get(actor.id) ?? []).flatMap((child) => draw(child, depth + 1)),
  ]
  return (below.get(undefined) ?? []).flatMap((root) => draw(root, 0))
}

function drawActor(actor: ActorReport, depth: number): string {
  const { name, id, status, arbiter, deployedOn, modules, version, tags, groups } = actor
  const words = [
    deployedOn === null || depth > 0 ? '' : `deployed on ${showName(deployedOn)}`,
    status === 'up' ? '' : status,
    modules.length === 0 ? '' : `serves ${modules.join(', ')}`,
    version === null ? '' : `version ${version}`,
    labelsOf({ tags, groups, modules }).join(' '),
  ].filter((word) => word !== '')
  const line = `${arbiter ? '*' : ' '} ${'  '.repeat(depth)}${showRef({ name, id })}`
  return [line, ...words.map(visible)].join('  ')
}
