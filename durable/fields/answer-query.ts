import { describeError } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { type QueryPage, type QueryRequest, type Refusal, type Reply, SORTED_PAGE } from '../kind/protocol.ts'
import { fromBytes, pack, splitPath, toBytes } from '../store/format.ts'
import type { FoundRow } from '../store/match-rows.ts'
import { refuseNewer, shownStateOf } from '../transaction/transaction.ts'
import { cursorOf } from './cursor.ts'
import { type Finder, QueryRefused } from './finder.ts'
import { type Query, readQuery, usedFields } from './read-query.ts'
import { UserFinder } from './user-finder.ts'

export { Finder } from './finder.ts'

/** Answers a routed query with one page, or with its count. @throws InvalidArgument if it is malformed */
export async function answerQuery(
  finder: Finder,
  request: QueryRequest,
  user: string | undefined,
  choicesTag?: string,
): Promise<Reply<QueryPage | number>> {
  const query = readQuery(finder.kind.name, request)
  const refusal = refuseUnknownField(finder, query, user)
  if (refusal !== undefined) return refusal
  const forUser = user === undefined ? undefined : new UserFinder(finder, user, query, choicesTag)
  try {
    if (request.count === true) return [await (forUser?.count() ?? finder.count(query))]
    const most = forUser?.isSortedByStore === false ? SORTED_PAGE : finder.largestPage(query)
    const limit = Math.max(1, Math.min(request.limit ?? most, most))
    const { rows, isLast } = await (forUser?.page(limit) ?? finder.page(query, limit))
    const items = rows.map((row): QueryPage['items'][number] => [
      splitPath(row.path).key,
      forUser === undefined ? currentState(finder, row) : row.state,
      cursorOf(row, query.order),
    ])
    return [{ items, isLast }]
  } catch (error) {
    if (error instanceof QueryRefused) return error.refusal
    throw error
  }
}

/** During a deploy, another replica may know the field. A user is not told which fields there are. */
function refuseUnknownField({ kind, upkeep }: Finder, query: Query, user: string | undefined): Refusal | undefined {
  const names = upkeep?.fields.names ?? []
  const unknown = usedFields(query).find((name) => !names.includes(name))
  if (unknown === undefined) return undefined
  const known = names.length > 0 && user === undefined ? `use ${names.join(', ')}, or ` : ''
  const message = `'${kind.name}' has no field ${showGiven(unknown)}: ${known}add it to the option 'fields' of entity()`
  return { code: 'UNKNOWN_FIELD', message }
}

/** The encoded state, after the migrations that it lacks. */
function currentState({ kind }: Finder, { path, version, state }: FoundRow): Uint8Array {
  if (version === kind.migrations.length && kind.show === undefined) return state
  const tooNew = refuseNewer(kind, path, version)
  if (tooNew !== undefined) throw new QueryRefused(tooNew)
  try {
    return toBytes(pack(shownStateOf(kind, { version, state: fromBytes(state) }), 'state'))
  } catch (error) {
    const what = `the state of ${kind.name} ${JSON.stringify(splitPath(path).key)} cannot be read (${describeError(error)})`
    throw new QueryRefused({ code: 'UNREADABLE', message: `${what}: correct the migration` })
  }
}
