import { hash } from 'node:crypto'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { describeError, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { Kind } from '../kind/kind.ts'
import type { StoredFields } from '../store/store-queries.ts'
import { fieldText, tryFieldText } from './field-text.ts'

/** The fields of one kind. @limit Entities */
export const MAX_FIELDS = 64
/** All fields of one entity, in UTF-8. That is four times the largest state. @limit Entities */
const MAX_FIELDS_BYTES = 4 * 1024 * 1024
/** All fields of one run, in UTF-8. Each of its steps writes them again. With more, its own fields are null. @limit Entities */
const MAX_RUN_FIELDS_BYTES = 64 * 1024
/** The length of PostgreSQL's names. */
const MAX_NAME_BYTES = 63

export type FieldValues = StoredFields['values']

/** Runs and checks a kind's `fields`. Its result for the initial state gives the names. */
export class KindFields {
  readonly kind: Kind
  readonly names: readonly string[]
  readonly ofInitial: FieldValues
  /** A hash of all that is known to decide the values. */
  readonly code: string

  /** @throws InvalidArgument */
  constructor(kind: Kind) {
    this.kind = kind
    const returned = this.#callOnInitial()
    this.names = Object.keys(returned)
    this.#checkNames()
    this.ofInitial = this.#textsOf(returned)
    const { fields, fieldsVersion, migrations } = kind
    // The `fields` of a workflow's kind is the library's own, whose text differs in its bundle.
    const text = kind.workflow === undefined ? String(fields) : String(kind.workflow.fields ?? 'workflow')
    this.code = hash('sha256', JSON.stringify([text, fieldsVersion, migrations.length, this.names]))
  }

  /** @throws what `fields` throws, InvalidArgument or LimitExceeded */
  valuesOf(path: string, state: unknown): FieldValues {
    try {
      const values = this.#textsOf(this.#call(state))
      this.#checkSize(values)
      return values
    } catch (error) {
      if (this.kind.workflow === undefined) throw error
      // The run must still commit, and its queue must still find it. Without its arguments it has only the built-in fields.
      warnRarely(
        this.kind,
        'store',
        `the run ${JSON.stringify(path)} has null for its own fields: correct 'fields'`,
        error,
      )
      return this.#textsOf(this.#call({ ...(state as object), args: undefined }))
    }
  }

  #call(state: unknown): Readonly<Record<string, unknown>> {
    const returned: unknown = this.kind.fields!(state)
    if (typeof returned === 'object' && returned !== null && !(Symbol.iterator in returned) && !('then' in returned))
      return returned as Record<string, unknown>
    throw new InvalidArgument(
      `'fields' of '${this.kind.name}' must return an object, as in ({ status }) => ({ status }), got ${showGiven(returned)}`,
    )
  }

  #callOnInitial(): Readonly<Record<string, unknown>> {
    try {
      return this.#call(this.kind.initial())
    } catch (error) {
      const what = `'fields' of '${this.kind.name}' must also work on the initial state`
      throw new InvalidArgument(`${what}, but has failed: ${describeError(error)}`, { cause: error })
    }
  }

  #textsOf(returned: Readonly<Record<string, unknown>>): FieldValues {
    const kind = this.kind.name
    const other = Object.keys(returned).find((name) => !this.names.includes(name))
    if (other !== undefined)
      throw new InvalidArgument(
        `'fields' of '${kind}' has returned ${showGiven(other)}, but not for the initial state: always return the same names, with null where there is no value`,
      )
    const values: Record<string, string> = {}
    for (const name of this.names) {
      const value = Object.hasOwn(returned, name) ? returned[name] : null
      values[name] = tryFieldText(value) ?? fieldText(value, `the field '${name}' of '${kind}'`)
    }
    return values
  }

  #checkNames(): void {
    const { names, kind } = this
    if (names.length > MAX_FIELDS)
      throw new InvalidArgument(`'${kind.name}' has ${names.length} fields, and at most ${MAX_FIELDS} are allowed`)
    const invalid = names.find((name) => !isFieldName(name))
    if (invalid !== undefined)
      throw new InvalidArgument(
        `the field ${showGiven(invalid)} of '${kind.name}' needs another name: up to ${MAX_NAME_BYTES} bytes of letters, digits, '_', '.' or '-', which begin with a letter or '_'`,
      )
    for (const [option, listed] of Object.entries({ indexes: kind.indexes.flat(), publicFields: kind.publicFields })) {
      const unknown = listed.find((name) => !names.includes(name))
      if (unknown !== undefined)
        throw new InvalidArgument(
          `'${option}' of '${kind.name}' names ${showGiven(unknown)}, which 'fields' does not return for the initial state: use ${names.join(', ')}`,
        )
    }
  }

  #checkSize(values: FieldValues): void {
    const max = this.kind.workflow === undefined ? MAX_FIELDS_BYTES : MAX_RUN_FIELDS_BYTES
    if (lengthOf(values) <= max / 3) return
    const bytes = Buffer.byteLength(Object.values(values).join(''))
    if (bytes <= max) return
    throw new LimitExceeded(
      'MAX_FIELDS_BYTES',
      `the fields of a '${this.kind.name}' have ${bytes} bytes, and at most ${max} are allowed: return only the start of a long text, or a hash of it`,
    )
  }
}

export function lengthOf(values: FieldValues): number {
  return Object.values(values).reduce((sum, text) => sum + text.length, 0)
}

function isFieldName(name: string): boolean {
  return (
    /^[\p{L}_][\p{L}\p{M}\p{N}_.-]*$/u.test(name) && name !== '__proto__' && Buffer.byteLength(name) <= MAX_NAME_BYTES
  )
}
