import { type Condition, CONDITION_FIELDS as FIELDS } from '../../../discovery/lookup/conditions.ts'
import type { MemberSnapshot } from '../../../observe.ts'
import { unquote } from '../../../node/input/unquote.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { chooseSpelling } from './choices.ts'

const STATUSES: readonly MemberSnapshot['status'][] = ['up', 'leaving', 'suspect']
/** A comma, or spaces before the next field; neither counts inside a quoted value. */
const SEPARATOR = new RegExp(`(?<!=\\s*(?:"[^"]*|'[^']*))(?:,|(?<=[^\\s,=])\\s+(?=(?:${FIELDS.join('|')})\\s*=))`, 'i')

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
