import { describeError } from '../../node/errors/errors.ts'
import type { Kind } from '../kind/kind.ts'
import { isAnswer, LIST, type Reply } from '../kind/protocol.ts'
import { fromBytes, pack, splitPath, toBytes } from '../store/format.ts'
import type { StoredRow } from '../store/store.ts'
import { refuseNewer, shownStateOf } from '../transaction/transaction.ts'
import { showUser } from '../transaction/user-access.ts'

/**
 * Turns stored rows into a page of `list`. It ends before a state that cannot be migrated, so that the caller gets all
 * others up to there.
 *
 * @throws Error naming the key, if that state is the first
 */
export function listPage(kind: Kind, rows: readonly StoredRow[]): Reply {
  const refusal = rows.map(({ path, version }) => refuseNewer(kind, path, version)).find(Boolean)
  if (refusal !== undefined) return refusal
  const page: { key: string; state: unknown }[] = []
  for (const { path, version, state } of rows) {
    const { key } = splitPath(path)
    try {
      page.push({ key, state: shownStateOf(kind, { version, state: fromBytes(state) }) })
    } catch (error) {
      // The caller's next request begins with this row.
      if (page.length > 0) break
      const what = `the state of ${kind.name} ${JSON.stringify(key)} cannot be read (${describeError(error)})`
      throw new Error(`${what}: correct the migration, or list the rest with 'after'`, { cause: error })
    }
  }
  return [page]
}

/**
 * Like {@link listPage}, with the views of the keys that a user may list. Returns undefined if there are none. The views
 * are encoded, so that those which a page has not read take none of its gateway's heap.
 */
export function listPageFor(
  user: string,
  kind: Kind,
  rows: readonly StoredRow[],
  choicesTag?: string,
): Reply | undefined {
  const page: { key: string; state: unknown }[] = []
  for (const { path, version, state } of rows) {
    const { key } = splitPath(path)
    // The refusal leaves out the key, which may be hidden from this user.
    const tooNew = refuseNewer(kind, `${kind.name}/…`, version)
    const readState = (): unknown => shownStateOf(kind, { version, state: fromBytes(state) })
    const reply =
      tooNew ?? showUser({ kind, key, name: LIST, user, choicesTag }, readState, (view) => toBytes(pack(view, 'view')))
    if (isAnswer(reply)) page.push({ key, state: reply[0] })
    else if (reply.code !== 'NOT_ALLOWED') return page.length > 0 ? [page] : reply
  }
  return page.length > 0 ? [page] : undefined
}
