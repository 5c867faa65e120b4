// A literal `new URL(…, import.meta.url)` names a template or a worker, but also a database, a log or local settings.
// So a file is sent for that reason only if it looks like a part of the program.
import { realpathSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { LeftOut } from './left-out.ts'
import { relativePath } from './globs.ts'
import { ancestorsOf, isInside, isInstalled } from './resolver.ts'
import { hasSecretName } from './secrets.ts'
import { exclusionsOf } from './settings.ts'
import type { ScanContext } from './sources.ts'

/** The largest file that is sent because a `new URL` names it. A larger one needs `greenroom.include`. @limit Shipping */
const MAX_OPENED_FILE_BYTES = 16 * 1_024 ** 2

const LOCAL_DATA = /\.(db3?|sqlite3?|duckdb|[lmr]db|nedb|log|pid|lock)([-.](wal|shm|journal))?$/i
const SQLITE_HEADER = 'SQLite format 3\0'

/** Why an existing path that the file `from` opens is not sent. Undefined if it is sent. */
export async function reasonToLeave(
  path: string,
  from: string,
  { resolver, snapshot, git }: ScanContext,
): Promise<LeftOut['why'] | undefined> {
  const real = realpathSync.native(path)
  const scopes = resolver.scopesOf(dirname(from))
  const [scope = dirname(from)] = scopes
  if (exclusionsOf(resolver.packageIn(scope) ?? {}).excludes(relativePath(scope, path))) return 'excluded'
  if (hasSecretName(path) || hasSecretName(real)) return 'secret'

  const stat = statSync(real)
  const isInProject = isInside(real, scopes.at(-1) ?? scope)
  if (!stat.isFile() || !isInProject || stat.size > MAX_OPENED_FILE_BYTES || LOCAL_DATA.test(real))
    return 'not imported'
  if (isInstalled(real)) return undefined

  const pinned = await snapshot.pin(real)
  if (pinned.holdsKey) return 'secret'
  if (snapshot.text(pinned).startsWith(SQLITE_HEADER)) return 'not imported'
  if (!(await git.isIgnored(real))) return undefined
  // Build output is ignored together with its assets.
  const shared = ancestorsOf(dirname(from)).find((folder) => isInside(real, folder))!
  return (await git.isIgnored(shared)) ? undefined : 'ignored'
}
