import { GREENROOM_VERSION } from '../../../node/system/version.ts'
import type { Cache } from './cache.ts'
import { findImports, type References } from './find-imports.ts'
import type { GitIgnores } from './git-ignores.ts'
import type { Resolver } from './resolver.ts'
import type { Pinned, Snapshot } from './snapshot.ts'

/** The largest source file or source map that is searched for imports. A larger one is sent with a warning. @limit Internal */
const MAX_SOURCE_BYTES = 32 * 1_024 ** 2
/** Rises when {@link References} changes, since builds of one version share the cache. */
const REFERENCES_FORMAT = 2

/** What all scans of a project share. */
export interface ScanContext {
  readonly resolver: Resolver
  readonly snapshot: Snapshot
  readonly cache: Cache
  readonly git: GitIgnores
  readonly warn: (message: string) => void
}

export async function referencesOf(file: string, pinned: Pinned, context: ScanContext): Promise<References> {
  const { cache, snapshot, warn } = context
  const input = `${GREENROOM_VERSION} ${REFERENCES_FORMAT} ${pinned.hash}`
  const cached = cache.get(file, input)
  if (cached !== undefined) return JSON.parse(cached) as References
  const found = await findImports(textOf(pinned, snapshot), file)
  const json = JSON.stringify(found)
  if (found.isPartial || pinned.size > MAX_SOURCE_BYTES)
    warn(`${file} is too large to search for imports: name the files that it needs in greenroom.include`)
  else if (json.length < pinned.size / 2) cache.set(file, input, json)
  // A specifier is a slice, which would keep the file's whole text in memory.
  return JSON.parse(json) as References
}

/** Empty for a file that is too large to search. */
export function textOf(pinned: Pinned, snapshot: Snapshot): string {
  return pinned.size > MAX_SOURCE_BYTES ? '' : snapshot.text(pinned)
}
