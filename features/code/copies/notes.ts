// The sentences that tell the user what became of written files. Paths are relative to the project's root.
import { shortVersion } from '../format/manifest.ts'
import { isWithin } from './copy-spec.ts'
import type { Copy } from './copy.ts'

/** The files that a note names. It counts the rest. @limit Internal */
const MAX_NAMED_FILES = 5

const CURE =
  'deploy with --persist PATH to keep such a file or its folder in use, or with --discard PATH to delete it (. stands for all)'

export function wouldHide(copy: Copy, paths: readonly string[]): string[] {
  return note(paths, (files) => `${versionOf(copy)} wrote files that the new version would not see: ${files}; ${CURE}`)
}

export function wouldHideData(data: string, paths: readonly string[]): string[] {
  const cure = 'deploy with --persist PATH to use them again, or with --discard PATH to go on without them'
  return note(paths, (files) => `${data} has persisted files that the new version would not see: ${files}; ${cure}`)
}

export function cannotAdopt(copy: Copy, paths: readonly string[], data: string): string[] {
  const why = `${data} has files of the same names or is on another disk: move or delete one of the two`
  return note(paths, (files) => `${files} in ${copy.inRoot('')} cannot be persisted, because ${why}`)
}

export function remaining(left: Copy, paths: readonly string[]): string[] {
  const where = `${left.inRoot('')} until you discard them`
  return note(paths, (files) => `${versionOf(left)} wrote files that stay in ${where}: ${files}`)
}

export function notPersisted(left: Copy, paths: readonly string[]): string[] {
  return remaining(left, paths).map((sentence) => `${sentence}; ${CURE}`)
}

export function notAdopted(left: Copy, paths: readonly string[], data: string): string[] {
  const why = `They were not moved to ${data}, which has files of the same names or is on another disk`
  return remaining(left, paths).map((sentence) => `${sentence}. ${why}: copy over what you need`)
}

export function cleared(left: Copy, paths: readonly string[]): string[] {
  const tops = new Set(paths.map((path) => path.replace(/(?<!\.\.|node_modules)\/.*/s, '/')))
  return note([...tops], (folders) => `cleared the caches and build output of ${versionOf(left)}: ${folders}`)
}

export function noLongerPersisted(old: Copy, next: Copy, data: string): string[] {
  const linked = [...next.record.persist, ...next.record.adopted]
  const dropped = [...old.record.persist, ...old.record.adopted].filter((path) => !isWithin(path, linked))
  return note(dropped, (paths) => `no longer persisted: ${paths}. The data stays in ${data} until you delete it`)
}

export function hiddenEdits(old: Copy, next: Copy, data: string): string[] {
  const { persisted } = next
  if (persisted.length === 0) return []
  const edited = [...next.shipped.values()].filter(({ path, hash }) => {
    const before = isWithin(path, persisted) ? old.shipped.get(old.fromRoot(next.toRoot(path))) : undefined
    return before !== undefined && before.hash !== hash
  })
  const paths = edited.map(({ path }) => next.toRoot(path))
  return note(paths, (files) => `this version changes ${files}, but the persisted data in ${data} is used instead`)
}

export function dataStays(data: string): string {
  return `the persisted data stays in ${data} until you delete it`
}

/** No sentence if there are no paths. Those nearest to the root come first, so that many uploads hide no database. */
function note(paths: readonly string[], sentence: (list: string) => string): string[] {
  if (paths.length === 0) return []
  const named = paths.toSorted((a, b) => a.split('/').length - b.split('/').length).slice(0, MAX_NAMED_FILES)
  const more = paths.length > named.length ? ` and ${paths.length - named.length} more` : ''
  return [sentence(named.join(', ') + more)]
}

function versionOf({ record }: Copy): string {
  return record.version === '' ? 'an earlier version' : `version ${shortVersion(record.version)}`
}
