import { filterByIdEnd, includesName, sameName } from '../../node/input/names.ts'
import type { MemberSnapshot } from '../shell/snapshot.ts'

export const CONDITION_FIELDS = ['tag', 'group', 'module', 'version', 'name', 'root', 'status'] as const

/** One condition of `--where` or `--on`. */
export type Condition = readonly [field: (typeof CONDITION_FIELDS)[number], value: string]

/** What conditions can ask of an actor. */
export type Described = Pick<MemberSnapshot, 'name' | 'root' | 'tags' | 'groups' | 'modules' | 'version' | 'status'>

/** Whether an actor meets all conditions. */
export function holds(conditions: readonly Condition[], actor: Described, rootName: string): boolean {
  return conditions.every(([field, value]) => {
    switch (field) {
      case 'tag':
        return includesName(actor.tags, value)
      case 'group':
        // Lists of actors print a group as `@group`.
        return includesName(actor.groups, value) || includesName(actor.groups, value.replace(/^@/, ''))
      case 'module':
        return includesName(actor.modules, value)
      case 'version':
        return actor.version !== null && sameName(actor.version, value)
      case 'status':
        return actor.status === value
      case 'name':
        return matches(value, actor.name)
      case 'root':
        return matches(value, rootName) || filterByIdEnd([{ name: rootName, id: actor.root }], value, 4).length > 0
    }
    return false
  })
}

function matches(pattern: string, name: string): boolean {
  if (!pattern.includes('*')) return sameName(pattern, name)
  const parts = pattern
    .normalize()
    .split('*')
    .map((part) => RegExp.escape(part))
  return new RegExp(`^${parts.join('.*')}$`, 'su').test(name.normalize())
}
