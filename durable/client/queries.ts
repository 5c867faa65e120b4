// A caller's side of queries and of erasing. Any replica can serve them, and each step may be repeated at another.
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { Member } from '../../patterns/service/member.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_ERASE } from '../admin/builtins.ts'
import { addErased, NOTHING_ERASED, pathsToErase } from '../admin/erase.ts'
import { readQuery } from '../fields/read-query.ts'
import { LIST, type QueryPage, type QueryRequest } from '../kind/protocol.ts'
import type { Erased, EraseOptions, FoundEntity } from '../kind/query-types.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import { routed } from './choose-view.ts'
import { streamFromReplicas } from './replica-stream.ts'

/** Yields the entities that a query finds, or else only its count. */
export async function* query(
  replicas: KindReplicas,
  kind: string,
  request: QueryRequest,
  scope: CallScope,
): AsyncGenerator<FoundEntity<unknown> | number, void> {
  checkQuery(kind, request)
  if (request.limit === 0) return
  const functionId = `${kind}#${LIST}`
  let rest = request
  const open = (portal: Member['portal']): AsyncIterable<unknown> =>
    portal.stream(functionId, routed({ query: rest }, scope))
  for await (const answer of streamFromReplicas(replicas, { functionId, open }, scope)) {
    if (typeof answer === 'number') return yield answer
    const { items, isLast } = answer as QueryPage
    for (const [key, state, cursor] of items) yield { key, state: decode(state), cursor }
    if (isLast || items.length === rest.limit) return
    rest = { ...rest, cursor: items.at(-1)![2], limit: rest.limit && rest.limit - items.length }
  }
}

export async function erase(
  replicas: KindReplicas,
  kind: string,
  options: EraseOptions,
  scope: CallScope,
): Promise<Erased> {
  pathsToErase(kind, options)
  const functionId = `${kind}#$erase`
  const open = (portal: Member['portal']): AsyncIterable<unknown> => askStream(portal, ENTITY_ERASE, kind, options)
  let erased = NOTHING_ERASED
  for await (const step of streamFromReplicas(replicas, { functionId, open }, scope)) {
    if (step === null) break
    erased = addErased(erased, step as Erased)
  }
  return erased
}

function checkQuery(kind: string, request: QueryRequest): void {
  if (request.count === true && (request.orderBy ?? request.cursor ?? request.limit) !== undefined)
    throw new InvalidArgument('a count has no orderBy, limit or cursor: leave them out')
  readQuery(kind, request)
}
