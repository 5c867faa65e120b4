import { Server } from 'node:net'
import { targetOf } from '../../discovery/records/actor-info.ts'
import { GreenroomError, InvalidArgument, showActor } from '../../node/errors/errors.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { type ActorRuntime, currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { userType } from '../../rpc/access/users.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { gatewayLinkOf } from '../guest/feature.ts'
import { END_SESSIONS } from './builtins.ts'
import { PAGES_GROUP } from './feature.ts'
import type { AcceptedPages, AcceptPagesOptions } from './page-options.ts'

/** How long `endSessions` waits for each instance. @limit Pages */
const END_SESSIONS_MS = 5_000

/**
 * Lets the pages of logged-in users join the mesh through a service's own HTTP server. It takes the WebSockets of one
 * path, and leaves all other requests alone. It ends with the actor, its drain or the server. See docs/guides/users.md.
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
 * authenticates again. So first end the login in your own records, or change the rights that `authenticate` returns.
 * A cancel does not interrupt it.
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
  const runtime = memberRuntime('endSessions')
  // It may cancel the call that it runs in, and must still reach the other instances.
  return await CancelScope.beside(runtime.scope).run(askInstances, runtime, user)
}

async function askInstances({ discovery, rpc }: ActorRuntime, user: string): Promise<number> {
  const { allValues, askAll, unanswered } = await import('../observer/ask-all.ts')
  const instances = discovery.directory.members(PAGES_GROUP).map(targetOf)
  const answers = await askAll(
    instances,
    async (one) => await ask(rpc.portal(one), END_SESSIONS, user),
    END_SESSIONS_MS,
  )
  const failures = unanswered(answers).map(({ actor, silent }) => `${showActor(actor)} (${silent})`)
  if (failures.length > 0)
    throw new GreenroomError(
      'SESSIONS_NOT_ENDED',
      `the user's pages may still be connected to ${failures.join(', ')}: call endSessions again`,
    )
  return allValues(answers).reduce((sum, count) => sum + count, 0)
}

function memberRuntime(caller: string): ActorRuntime {
  const runtime = currentRuntime()
  if (gatewayLinkOf(runtime) === undefined) return runtime
  throw new GreenroomError(
    'ONLY_A_GUEST',
    `${caller} needs a member of the mesh: ask for an invitation made without --can`,
  )
}
