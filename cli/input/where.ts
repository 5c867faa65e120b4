import type { MemberSnapshot } from '../../index.ts'
import { filterByIdEnd, includesName, sameName } from '../../node/input/names.ts'
import { unquote } from '../../node/input/unquote.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { chooseSpelling } from './choices.ts'

const FIELDS = ['tag', 'group', 'module', 'version', 'name', 'root', 'status'] as const
type Field = (typeof FIELDS)[number]
const STATUSES: readonly MemberSnapshot['status'][] = ['up', 'leaving', 'suspect']
/** A comma, or spaces before the next field; neither counts inside a quoted value. */
const SEPARATOR = new RegExp(`(?<!=\\s*(?:"[^"]*|'[^']*))(?:,|(?<=[^\\s,=])\\s+(?=(?:${FIELDS.join('|')})\\s*=))`, 'i')

/** One condition of `--where`. */
export type Condition = readonly [field: Field, value: string]

/**
 * Conditions as in `tag=zone=eu,version=1.2.0`, separated by commas; in a name `*` stands for any letters. Spaces and
 * quotes around a field or value are ignored.
 *
 * @throws CommandError `BAD_WHERE` that lists the fields, or the values of `status`
 */
export function readWhere(text: string): Condition[] {
  return unquote(text)
    .split(SEPARATOR)
    .map((part) => {
      const [, name = '', given = ''] = /^([^=]*)==?(.*)$/s.exec(part) ?? []
      const field = FIELDS.find((known) => known === name.trim().toLowerCase())
      const value = field === 'status' ? chooseSpelling(unquote(given), STATUSES) : unquote(given)
      if (field === 'status' && !STATUSES.some((status) => status === value))
        throw new CommandError(
          'BAD_WHERE',
          EXIT.usage,
          `status '${value.slice(0, 80)}' is unknown: use one of ${STATUSES.join(', ')}`,
        )
      if (field !== undefined && value !== '') return [field, value]
      throw new CommandError(
        'BAD_WHERE',
        EXIT.usage,
        `'${part.slice(0, 80)}' is not a valid condition: give <field>=<value> with one of the fields ${FIELDS.join(', ')}, as in tag=gpu,version=1.2.0`,
      )
    })
}

/** Whether an actor meets all conditions. */
export function holds(conditions: readonly Condition[], actor: MemberSnapshot, rootName: string): boolean {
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
    .map((part) => part.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&'))
  return new RegExp(`^${parts.join('.*')}$`, 'su').test(name.normalize())
}
