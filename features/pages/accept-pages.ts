import { Server } from 'node:net'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { type ActorRuntime, currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { userType } from '../../rpc/access/users.ts'
import { gatewayLinkOf } from '../guest/feature.ts'
import type { EndedSessions } from './ended-sessions.ts'
import type { AcceptedPages, AcceptPagesOptions } from './page-options.ts'

const endedSessions = new LazyState<EndedSessions>(async () => (await import('./ended-sessions.ts')).EndedSessions)

/**
 * Lets the pages of logged-in users join the mesh through a service's own HTTP server. It takes the WebSockets of one
 * path, and leaves all other requests alone. It ends with the actor, its drain or the server. See docs/guides/pages.md.
 *
 * An instance need not be a replica of the entities that its pages use. Under grants, it must itself hold the rights
 * that it gives its users.
 *
 * When the HTTP server closes, or the actor drains or leaves, the instance disconnects each page as soon as that page
 * has no running call. It waits at most 5 s for those calls, or the drain time in a drain.
 *
 * The page then reconnects to another instance, so it lives through a rollout: its calls of entities commit once, and
 * its watches continue. Calls of exposed functions may need `retry`.
 *
 * Each page needs a file descriptor. One instance takes up to 16,384 pages, 65,536 subscriptions, and 1,536 streams to
 * the functions of one actor. Watches do not count as streams, and a slow page skips to the newest view and delays
 * nobody else.
 *
 * @param server the result of express's `listen` or Hono's `serve`, or Fastify's `app.server`. It need not listen yet.
 * @throws InvalidArgument naming the invalid argument, or if the path is taken
 * @throws GreenroomError `NO_ACTOR` before `joinMesh` or `run`, or `ONLY_A_GUEST`
 * @example
 * ```ts
 * await acceptPages(server, {
 *   path: '/mesh',
 *   authenticate: (request) => {
 *     const user = userOfCookie(request.headers.cookie)
 *     return user === undefined ? undefined : { user, can: ['call room#post', 'call room#$watch'] }
 *   },
 * })
 * ```
 */
export async function acceptPages(server: Server, options: AcceptPagesOptions): Promise<AcceptedPages> {
  if (!(server instanceof Server))
    throw new InvalidArgument(
      "acceptPages takes an HTTP server first, and not an app: pass the result of express's listen() or Hono's serve(), or Fastify's app.server",
    )
  const runtime = memberRuntime('acceptPages')
  const { PageGateway } = await import('./page-gateway.ts')
  runtime.scope.throwIfCancelled()
  return outsideScopes(() => runtime.scope.run(() => new PageGateway(runtime, server, options)))
}

/**
 * Disconnects a user's pages on all hosts, cancels their calls, and returns the number of pages. Each page then
 * authenticates again. So first end the login in your own records, or change the rights that `authenticate` returns. A
 * cancel does not interrupt it. If the mesh has lost contact with an instance, the sessions there end when it returns,
 * provided that this actor still runs.
 *
 * It also misses, without an error, an instance that has only just begun to accept pages. Under grants, the caller
 * needs the right `end` at each instance.
 *
 * `endSessions` cancels all running calls of the user, including one that is itself running `endSessions`. If that is a
 * call of an entity, it rolls back and the page repeats it. So let the entity's function start a second function with
 * `self.send`, and call `endSessions` there.
 *
 * @throws GreenroomError `SESSIONS_NOT_ENDED` naming the instances that refused, or did not answer within 5 s
 * @example
 * ```ts
 * await deleteLogins('ada')
 * await endSessions('ada')
 * ```
 */
export async function endSessions(user: string): Promise<number> {
  userType(user, 'user')
  const ended = await endedSessions.load(memberRuntime('endSessions'))
  return await ended.end(user)
}

function memberRuntime(caller: string): ActorRuntime {
  const runtime = currentRuntime()
  if (gatewayLinkOf(runtime) === undefined) return runtime
  throw new GreenroomError(
    'ONLY_A_GUEST',
    `${caller} needs a member of the mesh: ask for an invitation made without --can`,
  )
}
