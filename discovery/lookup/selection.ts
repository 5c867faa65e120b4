import { inspect } from 'node:util'
import { checkActorName } from '../../node/input/actor-name.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { includesName, sameName } from '../../node/input/names.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import { type ActorInfo, infoOf } from '../records/actor-info.ts'
import type { Directory } from '../shell/discovery.ts'
import { compareAge } from '../core/registry/version.ts'
import { checkGroup, checkTags, MAX_GROUPS } from '../records/metadata.ts'
import { type ActorRecord, recordLimits } from '../records/record.ts'
import type { MemberSnapshot } from '../shell/snapshot.ts'

/** Conditions on an actor. All given conditions must hold. @options */
export interface Conditions {
  /** Tags that the actor must all have; at most 32. Default: any. */
  readonly tags?: readonly string[]
  /** Groups that the actor must all be in; at most 16. Default: any. */
  readonly groups?: readonly string[]
  /** Modules that the actor must all serve, as results of `expose` or as namespaces; at most 64. Default: any. */
  readonly modules?: readonly (ExposedModule | string)[]
  /** The exact version of the actor's program. Default: any. */
  readonly version?: string
  /** The actor's root: a peer id, or an object with an `id`, such as a portal. Default: any. */
  readonly root?: string | { readonly id: string }
  /** The actor's parent, in the same form as `root`. Default: any. */
  readonly parent?: string | { readonly id: string }
}

/**
 * Selects actors by conditions or by a predicate. A predicate runs for every candidate and at every change, so it
 * should be fast and depend only on its argument.
 *
 * An unknown condition is an error. If the predicate throws, the look-up throws.
 */
export type Where = Conditions | ((actor: ActorInfo) => boolean)

/** Options of look-ups and watchers. */
export interface FindOptions {
  /** Selects actors. Default: all actors. */
  readonly where?: Where
}

export const FIND_OPTIONS: OptionTypes<FindOptions> = {
  where: option.checkedBy((where: Where) => typeof where === 'function' || read(where)),
}

/** A validated filter by name, conditions or both. */
export interface Selection {
  readonly name: string | undefined
  /** A group that every match is in, used as an index. */
  readonly group: string | undefined
  readonly matches: (record: ActorRecord) => boolean
  /** For messages, such as `an actor named 'gretchen'`. */
  readonly description: string
}

const everything: Where = {}

/**
 * Parses the arguments of a look-up: a name, options, both or neither.
 *
 * @throws InvalidArgument naming the invalid argument
 */
export function selectionOf(nameOrOptions: string | FindOptions | undefined, options?: FindOptions): Selection {
  const byName = typeof nameOrOptions !== 'object' || nameOrOptions === null
  const name = byName ? nameOrOptions : undefined
  if (name !== undefined) checkActorName(name)
  const { where = everything } = checkLookUp(byName ? (options ?? { where: everything }) : nameOrOptions)
  const words = `an actor${name === undefined ? '' : ` named '${name}'`}`
  if (where === everything) return { name, group: undefined, matches: ofName(name), description: words }
  if (typeof where === 'function') {
    const matches = (record: ActorRecord): boolean => ofName(name)(record) && where(infoOf(record))
    return { name, group: undefined, matches, description: `${words} that matches a predicate` }
  }
  const { tests, group } = read(where)
  const shown = inspect(where, { depth: 1, maxArrayLength: 4, maxStringLength: 32, breakLength: Infinity })
  const matches = (record: ActorRecord): boolean => ofName(name)(record) && tests.every((test) => test(record))
  return { name, group, matches, description: `${words} where ${shown.slice(0, 128)}` }
}

/** Narrows a selection to a group. @throws InvalidArgument when the group name is invalid */
export function inGroup(selection: Selection, group: string): Selection {
  checkGroup(group)
  const matches = (record: ActorRecord): boolean => includesName(record.meta.groups, group) && selection.matches(record)
  return { ...selection, group, matches }
}

/** The matching actors that are up, oldest first. */
export function select(registry: Directory, { name, group, matches }: Selection): ActorRecord[] {
  if (name !== undefined) return registry.find(name).filter(matches)
  if (group !== undefined) return registry.members(group).filter(matches)
  const found: ActorRecord[] = []
  for (const record of registry.actors()) if (record.status === 'up' && matches(record)) found.push(record)
  return found.sort(compareAge)
}

function checkLookUp(options: FindOptions): FindOptions {
  if (typeof options !== 'object' || options === null || !('where' in options))
    throw new InvalidArgument(`a look-up takes a name, or options with 'where', got ${showGiven(options)}`)
  return readOptions('a look-up', options, FIND_OPTIONS)
}

function ofName(name: string | undefined): (record: ActorRecord) => boolean {
  return (record) => name === undefined || sameName(record.name, name)
}

type Test = (record: ActorRecord) => boolean

function read(where: Conditions): { readonly tests: readonly Test[]; readonly group: string | undefined } {
  if (typeof where !== 'object' || where === null || Array.isArray(where))
    throw new InvalidArgument(`where must be an object of conditions or a function, got ${showGiven(where)}`)
  const { tags, groups, modules, version, root, parent, ...others } = where
  for (const key of Object.keys(others))
    throw new InvalidArgument(
      `where.${key} is unknown: use tags, groups, modules, version, root or parent, or a function`,
    )
  const tests: Test[] = []
  if (tags !== undefined) tests.push(hasAll(checkTags(tags, 'where.tags'), ({ meta }) => meta.tags))
  let group: string | undefined
  if (groups !== undefined) {
    checkList('where.groups', groups, MAX_GROUPS)
    for (const [index, one] of groups.entries()) group = checkGroup(one, `where.groups[${index}]`)
    tests.push(hasAll(groups, ({ meta }) => meta.groups))
  }
  if (modules !== undefined) {
    checkList('where.modules', modules, recordLimits.modules)
    tests.push(hasAll(modules.map(namespaceOf), (record) => record.modules))
  }
  if (version !== undefined) {
    if (typeof version !== 'string')
      throw new InvalidArgument(`where.version must be a string, got ${showGiven(version)}`)
    tests.push(({ meta }) => meta.version !== undefined && sameName(meta.version, version))
  }
  if (root !== undefined) {
    const id = idOf('where.root', root)
    tests.push((record) => record.root === id)
  }
  if (parent !== undefined) {
    const id = idOf('where.parent', parent)
    tests.push((record) => record.parent === id)
  }
  return { tests, group }
}

function hasAll(wanted: readonly string[], of: (record: ActorRecord) => readonly string[] | undefined): Test {
  return (record) => {
    const has = of(record) ?? []
    return wanted.every((one) => includesName(has, one))
  }
}

function namespaceOf(module: ExposedModule | string, index: number): string {
  const namespace: unknown = typeof module === 'object' && module !== null ? module.namespace : module
  if (typeof namespace === 'string') return namespace
  throw new InvalidArgument(
    `where.modules[${index}] must be a result of expose() or a namespace, got ${showGiven(module)}`,
  )
}

function idOf(path: string, whose: string | { readonly id: string }): string {
  const id: unknown = typeof whose === 'object' && whose !== null ? whose.id : whose
  if (typeof id === 'string') return id
  throw new InvalidArgument(`${path} must be a peer id or an object with an 'id', got ${showGiven(whose)}`)
}

function checkList(path: string, list: readonly unknown[], most: number): void {
  if (!Array.isArray(list)) throw new InvalidArgument(`${path} must be a list, got ${showGiven(list)}`)
  if (list.length > most) throw new InvalidArgument(`${path} has ${list.length} entries, at most ${most} are allowed`)
}

/** Filters a snapshot's members by `where`. @throws InvalidArgument naming the invalid option */
export function selectMembers(members: readonly MemberSnapshot[], options: FindOptions): MemberSnapshot[] {
  const { where } = readOptions('a look-up', options, FIND_OPTIONS)
  if (where === undefined) return [...members]
  const { matches } = selectionOf(options)
  return members.filter((member) => matches(recordOf(member)))
}

function recordOf(member: MemberSnapshot): ActorRecord {
  const { name, id, parent, root, incarnation, refutations, changes, addresses, modules, tags, groups, version } =
    member
  return {
    mesh: '',
    peerId: id,
    name,
    ...(parent === null ? {} : { parent }),
    root,
    inc: incarnation,
    rev: refutations,
    seq: changes,
    addrs: addresses,
    status: member.status === 'leaving' ? 'leaving' : 'up',
    modules,
    meta: { tags, groups, ...(version === null ? {} : { version }) },
  }
}
