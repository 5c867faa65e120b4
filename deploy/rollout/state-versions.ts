// Asks a running release how far it migrates its entities. Code with fewer migrations cannot read what it has written.
import { LOOK } from '../../discovery/shell/builtins.ts'
import { MAX_SNAPSHOT_ENTRIES, type MemberSnapshot } from '../../discovery/shell/snapshot.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { allValues, askAll, askWithin } from '../../nursery/inspect/ask-all.ts'
import { readVitals } from '../../nursery/inspect/read-vitals.ts'
import type { DeploymentStatus } from '../records/deployment.ts'
import type { StateVersions } from '../policy/plan.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { type MeshAccess, portalTo, readHosts } from './hosts.ts'

/** The wait for each of three rounds of questions. After it, a release's state versions are unknown. @limit Internal */
// The first call to an instance may have to find a relay.
const STATE_VERSIONS_MS = 5_000

/**
 * The number of migrations of each kind that a deployment serves, sorted by kind. Undefined if that cannot be known.
 *
 * @param versions the full ids of one release's code, which differ by platform
 * @throws Cancelled
 */
export async function readStateVersions(
  mesh: MeshAccess,
  name: string,
  versions: readonly string[],
): Promise<StateVersions | undefined> {
  try {
    const actors = await actorsSeenByHost(mesh, name, versions)
    const chosen = actors && chooseActors(actors, name, versions.map(shortVersion))
    return chosen && (await askStateVersions(mesh, chosen))
  } catch {
    currentScope().throwIfCancelled()
    // The result only feeds a warning, so silence or a refusal must not fail a rollout.
    return undefined
  }
}

/** Asks a host that runs the release, because the command's view may lack the actors that have just started. */
async function actorsSeenByHost(
  mesh: MeshAccess,
  name: string,
  versions: readonly string[],
): Promise<MemberSnapshot[] | undefined> {
  const runsRelease = (status: DeploymentStatus): boolean =>
    status.name === name && status.state === 'running' && versions.some((id) => id === status.current?.version)
  const hosts = await readHosts(mesh, STATE_VERSIONS_MS)
  const host = hosts.answers.find(({ deployments }) => deployments.some(runsRelease))?.host
  if (host === undefined) return undefined
  const portal = portalTo(mesh, hosts, host)!
  const view = await askWithin(STATE_VERSIONS_MS, async () => await ask(portal, LOOK, { limit: MAX_SNAPSHOT_ENTRIES }))
  return view.members.filter(({ status }) => status !== 'leaving')
}

/** The actors to ask: of those that have the same modules, only the newest. */
function chooseActors(
  actors: readonly MemberSnapshot[],
  name: string,
  shortVersions: readonly (string | null)[],
): MemberSnapshot[] | undefined {
  const instances = actors.filter(
    (actor) => shortVersions.includes(actor.version) && (actor.name === name || actor.parent === null),
  )
  if (instances.length === 0) {
    // A folder may set a version of its own, and then nothing tells its releases apart.
    const namesakes = actors.filter((actor) => actor.name === name && actor.parent === null)
    return entityReplicasUnder(namesakes, actors).length === 0 ? [] : undefined
  }
  // An instance joins the groups of its kinds last, so even its host may not know them yet.
  const candidates = [...instances, ...entityReplicasUnder(instances, actors)]
  return [...new Map(candidates.map((actor) => [actor.modules.join(), actor])).values()]
}

/** The actors that serve entities, among `tops` and their descendants. */
function entityReplicasUnder(tops: readonly MemberSnapshot[], actors: readonly MemberSnapshot[]): MemberSnapshot[] {
  const children = Map.groupBy(actors, ({ parent }) => parent)
  const found = new Set(tops)
  // The loop also visits the actors that it adds.
  for (const { id } of found) for (const child of children.get(id) ?? []) found.add(child)
  return [...found].filter(({ modules, groups }) => modules.some((kind) => groups.includes(groupOfKind(kind))))
}

async function askStateVersions(mesh: MeshAccess, actors: readonly MemberSnapshot[]): Promise<StateVersions> {
  const answers = await askAll(
    actors,
    async (actor) => readEntities(await readVitals(mesh.portal(actor), { brief: true })),
    STATE_VERSIONS_MS,
  )
  const entities = allValues(answers).flat()
  const byKind = new Map(entities.map(({ kind, stateVersion }) => [kind, stateVersion]))
  return [...byKind].toSorted(([a], [b]) => (a < b ? -1 : 1))
}
