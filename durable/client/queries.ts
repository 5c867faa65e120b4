// A caller's side of queries and of erasing. Any replica can serve them, and each step may be repeated at another.
import { InvalidArgument, NotExposed, NotGranted, RemoteActorError, showActor } from '../../node/errors/errors.ts'
import type { Member } from '../../patterns/service/member.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_ERASE } from '../admin/builtins.ts'
import { addErased, NOTHING_ERASED, pathsToErase } from '../admin/erase.ts'
import { type Query, readQuery } from '../fields/read-query.ts'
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
  const { not } = checkQuery(kind, request)
  if (request.limit === 0) return
  const functionId = `${kind}#${LIST}`
  let rest = request
  const open = (portal: Member['portal']): AsyncIterable<unknown> =>
    portal.stream(functionId, routed({ query: rest }, scope))
  // The query is valid, so a replica that finds fault with it does not know queries, or `not`.
  const [what, release] = not === undefined ? ['run queries', '0.5.0'] : ["run a query with 'not'", '0.6.0']
  const explainOld = (error: unknown, replica: Member): Error | undefined =>
    causeOf(error) instanceof InvalidArgument ? tooOld(functionId, replica, what, release) : undefined
  for await (const answer of streamFromReplicas(replicas, { functionId, open, explainOld }, scope)) {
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
  const explainOld = (error: unknown, replica: Member): Error | undefined =>
    isUnknownBuiltin(error) ? tooOld(functionId, replica, 'erase', '0.5.0') : undefined
  let erased = NOTHING_ERASED
  for await (const step of streamFromReplicas(replicas, { functionId, open, explainOld }, scope)) {
    if (step === null) break
    erased = addErased(erased, step as Erased)
  }
  return erased
}

function checkQuery(kind: string, request: QueryRequest): Query {
  if (request.count === true && (request.orderBy ?? request.cursor ?? request.limit) !== undefined)
    throw new InvalidArgument('a count has no orderBy, limit or cursor: leave them out')
  return readQuery(kind, request)
}

function causeOf(error: unknown): unknown {
  return error instanceof RemoteActorError ? error.cause : undefined
}

/** An actor that requires grants refuses a built-in that it does not know, and names no right. */
export function isUnknownBuiltin(error: unknown): boolean {
  const cause = causeOf(error)
  return cause instanceof NotExposed || (cause instanceof NotGranted && cause.right === undefined)
}

function tooOld(functionId: string, { record }: Member, what: string, release: string): Error {
  const replica = showActor({ name: record.name, id: record.peerId })
  return new NotExposed(functionId, `${replica} cannot ${what}, because its release is before ${release}: upgrade it`)
}
