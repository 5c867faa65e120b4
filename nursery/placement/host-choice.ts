import { type ActorRecord, isRoot } from '../../discovery/records/record.ts'
import type { Registry } from '../../discovery/core/registry/registry.ts'
import { FIND_OPTIONS, type FindOptions, selectionOf, type Where } from '../../discovery/lookup/selection.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { InvalidArgument, showActor } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import type { ActorSpec, HostSelection } from '../process/actor-spec.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { featuresOf } from '../runtime/feature.ts'
import { isPrivateMesh } from '../runtime/runtime-options.ts'

/** The group of all roots with `allowSpawn`. */
export const HOSTS_GROUP = 'greenroom:hosts'
/** Maximum entries in an `on` list. */
export const MAX_HOST_CHOICES = 64
/** Maximum hosting roots listed in an error message. */
const MAX_SHOWN_HOSTS = 8

/** Selects a hosting root by name, by peer id (a portal to it works too), or with a `where` filter. */
export type PlacementTarget = string | { readonly id: string } | { readonly where: Where; readonly name?: string }

/** Parses the `on` option. @throws InvalidArgument naming the invalid entry */
export function hostSelection(on: PlacementTarget | readonly PlacementTarget[]): HostSelection {
  if (!Array.isArray(on)) return selectionFrom(on as PlacementTarget, 'on')
  const list: readonly PlacementTarget[] = on
  if (list.length === 0 || list.length > MAX_HOST_CHOICES)
    throw new InvalidArgument(`on must be a list of 1 to ${MAX_HOST_CHOICES} hosting roots, got ${list.length}`)
  const selections = list.map((choice, index) => selectionFrom(choice, `on[${index}]`))
  return {
    matches: (record) => selections.some(({ matches }) => matches(record)),
    words: selections.map(({ words }) => words).join(' or '),
  }
}

/** The part of a selection that can run these modules. */
export function hostsFor(runtime: ActorRuntime, on: HostSelection, modules: ActorSpec['modules']): HostSelection {
  return featuresOf(runtime).reduce((hosts, { placement }) => placement?.narrow?.(hosts, modules, runtime) ?? hosts, on)
}

function selectionFrom(choice: PlacementTarget, path: string): HostSelection {
  if (typeof choice === 'string') return ofLookUp(choice, undefined)
  const given: Partial<Record<'id' | 'where' | 'name', unknown>> = choice
  if (typeof given === 'object' && given !== null) {
    if (given.where !== undefined) {
      const { name } = readOptions(
        path,
        given,
        { id: option.string(), ...FIND_OPTIONS, name: option.string() },
        `${path}.`,
      )
      return ofLookUp(name as string | undefined, { where: given.where as Where })
    }
    const { id } = given
    if (typeof id === 'string')
      return { matches: ({ peerId }) => peerId === id, words: `a hosting root with the peer id …${id.slice(-8)}` }
  }
  throw new InvalidArgument(
    `${path} must be the name of a hosting root, { id }, { where } or a list of those, got ${showGiven(choice)}`,
  )
}

function ofLookUp(name: string | undefined, options: FindOptions | undefined): HostSelection {
  const { matches, description: words } = name === undefined ? selectionOf(options!) : selectionOf(name, options)
  return { matches, words: words.replace(/^an actor/, 'a hosting root') }
}

/**
 * Returns the matching hosting roots, ordered by fewest actors and then by peer id. The hosting root `avoid` comes
 * last.
 *
 * @param actorsOn returns the known number of actors on a hosting root
 */
export function rankHosts(
  registry: Registry,
  { matches }: HostSelection,
  actorsOn: (host: string) => number,
  avoid: string | undefined,
): ActorRecord[] {
  const rank = ({ peerId }: ActorRecord): number => (peerId === avoid ? Number.POSITIVE_INFINITY : actorsOn(peerId))
  return hosts(registry)
    .filter(matches)
    .map((record) => ({ record, rank: rank(record) }))
    .toSorted((a, b) => (a.rank === b.rank ? (a.record.peerId < b.record.peerId ? -1 : 1) : a.rank - b.rank))
    .map(({ record }) => record)
}

/** The error text for when no hosting root matches. It names the likely cause, and lists the available hosting roots. */
export function noHost({ state: { registry }, mesh, root }: Discovery, on: HostSelection): string {
  const chosen = on.narrowed?.from ?? on
  const missing = `there is no ${chosen.words.slice(2)}`
  const there = hosts(registry)
  // The program's own root is a candidate only if it is a hosting root.
  const isUnfit = (record: ActorRecord): boolean =>
    there.includes(record) ? !on.matches(record) : record.peerId !== root
  const unfit = [...registry.roots()].filter(
    (record) => record.status === 'up' && isChosen(chosen, record) && isUnfit(record),
  )
  if (unfit.length > 0) {
    const lack = on.narrowed?.lack ?? "is no hosting root: start it with 'greenroom up --allow-spawn' or allowSpawn"
    return `${unfit.length > 1 ? 'each of ' : ''}${showHosts(unfit)} is up, but ${lack}`
  }
  if (registry.rootCount === 1 && there.length === 0)
    return isPrivateMesh(mesh)
      ? `${missing}: this program is alone in a private mesh. Name the hosts' mesh with the option 'mesh' or 'greenroom run --mesh'`
      : `${missing}: no other member of mesh '${mesh}' has answered. Check the mesh's name (the option 'mesh', or --mesh), and run 'greenroom doctor --mesh ${mesh}'`
  return there.length === 0
    ? `there is no ${on.words.slice(2)}: ${registry.rootCount} roots are known, and none starts actors for others (allowSpawn)`
    : `${missing} among those that start actors for others: ${showHosts(there)}`
}

/** A user's predicate may throw for a root that is no hosting root. */
function isChosen({ matches }: HostSelection, record: ActorRecord): boolean {
  try {
    return matches(record)
  } catch {
    return false
  }
}

function showHosts(records: readonly ActorRecord[]): string {
  const more = records.length - MAX_SHOWN_HOSTS
  return records.slice(0, MAX_SHOWN_HOSTS).map(showHost).join(', ') + (more > 0 ? ` and ${more} more` : '')
}

function hosts(registry: Registry): ActorRecord[] {
  return registry.members(HOSTS_GROUP).filter(isRoot)
}

function showHost({ name, peerId, meta: { tags = [], version } }: ActorRecord): string {
  const said = [...tags, ...(version === undefined ? [] : [`version ${version}`])].join(' ')
  return `${showActor({ name, id: peerId })}${said === '' ? '' : ` [${said.slice(0, 200)}]`}`
}
