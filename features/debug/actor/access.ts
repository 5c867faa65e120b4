import { hostname } from 'node:os'
import { join } from 'node:path'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { type Operator, eventText } from '../../../node/actor/actor-events.ts'
import { type ActorRef, GreenroomError, InvalidArgument } from '../../../node/errors/errors.ts'
import { grantFolders } from '../../grants/grant-folders.ts'
import { guardedOnOpenHost } from '../../../nursery/process/hosted-owners.ts'
import type { ActorProcess } from '../../../nursery/process/actor-process.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { MAX_VIEWER_GRANTS } from '../limits.ts'
import { type DebugRequest, PURPOSES, type ViewerGrants } from '../protocol.ts'
import { isSameUser } from '../same-user.ts'
import { grantsOfActor } from '../../grants/lazy-grants.ts'
import type { DebugSettings } from '../settings.ts'

/**
 * Decides whether a peer may debug this actor and its local children.
 *
 * @throws GreenroomError `DEBUG_REFUSED`
 */
export async function authorise(
  runtime: ActorRuntime,
  settings: DebugSettings,
  peer: string,
  given: unknown,
): Promise<DebugRequest> {
  const { options, rpc } = runtime
  const request = (given ?? {}) as DebugRequest
  if (!PURPOSES.includes(request.purpose) || !['string', 'undefined'].includes(typeof request.terminal))
    throw new InvalidArgument(`a debug request needs a purpose: ${PURPOSES.join(', ')}`)
  // An owner shares the tree key of its placed actors, but their hosting root lets it run only installed modules.
  const isOwnTree = options.isHosted !== true && rpc.isSameTree(peer)
  if (settings.allowDebug === true || isOwnTree) return request
  if (await isSameUser(options.mesh, peer, request.proof)) return request
  throw new GreenroomError(
    'DEBUG_REFUSED',
    `debugging runs code on ${hostname()}, so it is refused: debug there as the actor's user, or start its ${options.isHosted === true ? 'host' : 'root'} with 'greenroom up --allow-debug' or allowDebug: true`,
  )
}

/**
 * A hosting root with open grants cannot check the right to debug a guarded actor, so `allowDebug` does not open that
 * actor to every member.
 *
 * @throws GreenroomError `DEBUG_REFUSED`
 */
export async function authoriseForChild(
  { options }: ActorRuntime,
  peer: string,
  { proof }: DebugRequest,
  child: ActorProcess,
): Promise<void> {
  if (!guardedOnOpenHost.has(child) || peer === child.owner?.id) return
  if (await isSameUser(options.mesh, peer, proof)) return
  throw new GreenroomError(
    'DEBUG_REFUSED',
    `${child.name} requires the right 'debug', which its hosting root cannot check: debug on ${hostname()} as that root's user, or start it with '--grants required'`,
  )
}

/**
 * The grants that let a peer debug, or undefined if it needs none.
 *
 * @param earlier these still count, because the guard forgets a viewer that talks only to the agent
 */
export function grantsOf(runtime: ActorRuntime, peer: string, earlier?: ViewerGrants): ViewerGrants | undefined {
  const { options } = runtime
  const guard = grantsOfActor(runtime).loaded?.guard
  const shown = guard?.chainsFor(peer, 'debug')
  if (guard === undefined || shown === undefined) return undefined
  const live = [...shown, ...(earlier?.chains ?? [])].filter(
    ({ ids, expires }) => Date.now() < expires && !ids.some((id) => guard.revoked.has(id)),
  )
  const chains = [...new Map(live.map((chain) => [chain.ids.join(), chain])).values()].slice(0, MAX_VIEWER_GRANTS)
  if (options.files !== undefined) return { chains, folders: grantFolders(options.files) }
  const paths = meshPaths(options.mesh)
  return { chains, folders: [paths.kept, paths.runtime].map((folder) => join(folder, 'grants')) }
}

/** Records an attach or an expression as an operator's act. */
export function recordAct({ events }: ActorRuntime, by: Operator, { name, id }: ActorRef, what: string): void {
  events.emit({ type: 'act', act: 'debug', by, target: { name, id }, what: eventText(what) })
}
