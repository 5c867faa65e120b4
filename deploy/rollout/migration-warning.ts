import type { StateVersions } from '../policy/plan.ts'

/**
 * The warning for a return to a release that cannot read all entities.
 *
 * @param target undefined if that release's migrations are unknown
 * @param written those of the releases that have run
 */
export function migrationWarning(target: StateVersions | undefined, written: StateVersions): string | undefined {
  const readable = new Map(target)
  // A release does not read a kind that it lacks.
  const isTooNew = ([kind, version]: StateVersions[number]): boolean =>
    version > (target === undefined ? 0 : (readable.get(kind) ?? Infinity))
  const kinds = [...new Set(written.filter(isTooNew).map(([kind]) => `'${kind}'`))]
  if (kinds.length === 0) return undefined
  const what = `that release ${target === undefined ? 'may lack' : 'lacks'} a migration of ${kinds.join(', ')}`
  const cure = 'they stay stored, and answer again once you deploy code that has it'
  return `warning: ${what}. Entities that were written with it fail with STATE_TOO_NEW: ${cure}`
}
