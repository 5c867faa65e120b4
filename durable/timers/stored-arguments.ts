import { areaLog } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { Kind } from '../kind/kind.ts'
import { unpackCall } from '../store/stored-call.ts'
import { sourceOf } from '../store/timer-names.ts'
import { kindOf, type Work } from './work.ts'

/** For each kind, the migrations and functions that have been warned of. */
const warned = new WeakMap<Kind, Set<string>>()

/** The arguments of a timer or send in the version of this code. @throws what a migration throws, or InvalidArgument */
export function currentArguments(work: Work, body: string): readonly unknown[] {
  const kind = kindOf(work)
  const stored = unpackCall(body)
  let { args } = stored
  // A schedule has no arguments in any version.
  if (sourceOf(work.timer).type === 'schedule') return args
  for (let index = stored.version; index < kind.migrations.length; index++)
    args = migrate(kind, index, stored.name, args)
  return args
}

function migrate(kind: Kind, index: number, name: string, args: readonly unknown[]): readonly unknown[] {
  const migration = kind.migrations[index]!.args.get(kind.functions.get(name))
  if (migration === undefined) {
    if (args.length > 0) warnOfUnmentioned(kind, index, name)
    return args
  }
  const migrated = migration(...args)
  if (Array.isArray(migrated)) return migrated
  throw new InvalidArgument(
    `migrations[${index}].args.${name} of '${kind.name}' must return the list of new arguments, got ${showGiven(migrated)}`,
  )
}

function warnOfUnmentioned(kind: Kind, index: number, name: string): void {
  const known = warned.get(kind) ?? new Set()
  if (known.has(`${index} ${name}`)) return
  warned.set(kind, known.add(`${index} ${name}`))
  areaLog('store').warn(
    `${kind.name}#${name} gets arguments that may be older than migrations[${index}], which does not mention it: ` +
      `write that as { state, args: { ${name}: (...old) => newArguments } }, and return the old ones if they still fit`,
  )
}
