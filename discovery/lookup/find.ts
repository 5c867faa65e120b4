import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, InvalidArgument } from '../../node/errors/errors.ts'
import { NoRoute } from '../../node/network/connections/dial-refusal.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { withNamedWait } from '../../node/scopes/waits.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { targetOf } from '../records/actor-info.ts'
import type { ActorRecord } from '../records/record.ts'
import { currentDiscovery, type Discovery } from '../shell/discovery.ts'
import { type FindOptions, select, type Selection, selectionOf } from './selection.ts'
import { warnUnreachable } from './warn-unreachable.ts'

/** Milliseconds before `waitForActor` retries actors that are registered but unreachable. */
const RETRY_MS = 500
/** Milliseconds after which a look-up returns a child that is connected but too busy to answer. */
const BUSY_MS = 1_000
/** Milliseconds for which `waitForActor` retries an unreachable actor before it warns. It may just have died. */
const WARN_AFTER_MS = 10_000

/**
 * Returns a portal to the oldest live actor that matches a name and `where`, or `undefined`. A name never matches a
 * peer id.
 *
 * It connects first and skips unreachable actors. A child that is busy computing is returned after a second, and calls
 * to it wait.
 *
 * @param nameOrOptions a name as given to `run`, `joinMesh`, `startActor` or `runInActor`; or only `{ where }`
 * @throws InvalidArgument naming the invalid argument
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * const portal = await findActor('gretchen', { where: { tags: ['zone=eu'] } })
 * if (portal !== undefined) console.log(await portal.run(hi))
 * ```
 */
export async function findActor(
  nameOrOptions: string | FindOptions,
  options?: FindOptions,
): Promise<Portal | undefined> {
  const selection = requireSelection(nameOrOptions, options)
  return (await lookUp(currentDiscovery(), selection)).portal
}

/**
 * Returns portals to all live actors that match a name and `where`, oldest first; without arguments, to all actors of
 * the mesh. Each portal connects at its first call.
 *
 * Age is the start time by the actor's own clock, with ties broken by peer id, so every actor sees the same order.
 *
 * @throws InvalidArgument naming the invalid argument
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * for (const portal of findActors({ where: { tags: ['gpu'] } })) console.log(await portal.run(hi))
 * ```
 */
export function findActors(nameOrOptions?: string | FindOptions, options?: FindOptions): Portal[] {
  const selection = selectionOf(nameOrOptions, options)
  const { directory, rpc } = currentDiscovery()
  return select(directory, selection).map((record) => rpc.portal(targetOf(record)))
}

/**
 * Like `findActor`, but waits until a match is up. It returns a portal to the oldest match. A cancel point.
 *
 * It has no timeout of its own: wrap it in `failAfter`.
 *
 * @throws InvalidArgument naming the invalid argument
 * @throws Cancelled when the scope is cancelled
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * await using portal = await failAfter(5_000, () => waitForActor('gretchen'))
 * ```
 */
export async function waitForActor(nameOrOptions: string | FindOptions, options?: FindOptions): Promise<Portal> {
  const selection = requireSelection(nameOrOptions, options)
  const scope = currentScope()
  const discovery = currentDiscovery()
  return await withNamedWait(`waiting for ${selection.description}`, async () => {
    let failing: { readonly peerId: string; readonly since: number } | undefined
    for (;;) {
      const { portal, unreachable } = await lookUpOrWait(discovery, scope, selection)
      if (portal !== undefined) return portal
      if (unreachable === undefined) failing = undefined
      else if (failing?.peerId !== unreachable.peerId)
        failing = { peerId: unreachable.peerId, since: performance.now() }
      else if (performance.now() - failing.since >= WARN_AFTER_MS) warnUnreachable(discovery, unreachable)
    }
  })
}

/** Returns no portal when the look-up should be repeated. */
async function lookUpOrWait(discovery: Discovery, scope: CancelScope, selection: Selection): Promise<LookUp> {
  if (scope.cancelled) await scope.checkpoint()
  const change = Promise.withResolvers<void>()
  // Subscribe before the look-up, so that an actor that appears in between is not missed.
  const unlisten = discovery.onEvent((event) => {
    if (event.type !== 'up' && event.type !== 'updated') return
    try {
      if (selection.matches(event.record)) change.resolve()
    } catch (error) {
      change.reject(error)
    }
  })
  // It may be rejected during the look-up, before anything awaits it.
  change.promise.catch(() => {})
  try {
    const found = await lookUp(discovery, selection)
    if (found.portal !== undefined) return found
    const scopes = [discovery.life, scope]
    await waitAtMost(found.unreachable ? RETRY_MS : Infinity, change.promise, { timer: startRealTimer, scopes })
    return found
  } finally {
    unlisten()
  }
}

interface LookUp {
  readonly portal?: Portal
  /** The oldest matching actor that is still registered but could not be reached. */
  readonly unreachable?: ActorRecord | undefined
}

/** Tries each actor only once, because an unreachable neighbour stays registered. */
async function lookUp(discovery: Discovery, selection: Selection): Promise<LookUp> {
  const tried = new Set<string>()
  for (;;) {
    discovery.life.throwIfCancelled()
    const found = select(discovery.directory, selection)
    const record = found.find(({ peerId }) => !tried.has(peerId))
    if (record === undefined) {
      const [unreachable] = found
      if (unreachable && discovery.whyNoRoute(unreachable.peerId) !== undefined) warnUnreachable(discovery, unreachable)
      return { unreachable }
    }
    tried.add(record.peerId)
    const target = targetOf(record)
    if (await isReachable(discovery, target)) return { portal: discovery.rpc.portal(target) }
  }
}

function requireSelection(nameOrOptions: string | FindOptions, options: FindOptions | undefined): Selection {
  const given: unknown = nameOrOptions
  if (given === undefined) throw new InvalidArgument("a look-up of one actor needs a name, or options with 'where'")
  return selectionOf(nameOrOptions, options)
}

/** Whether the actor can be called. Stops waiting if it leaves the registry. */
async function isReachable(discovery: Discovery, target: Target): Promise<boolean> {
  const verdict = Promise.withResolvers<boolean>()
  // A silent root is left to the failure detector.
  const isChild = discovery.directory.get(target.id)?.parent !== undefined
  const isBusy = (): boolean => isChild && discovery.hasRoute(target.id)
  const timer = new LoopTimer(
    BUSY_MS,
    () => verdict.resolve(true),
    () => !isBusy(),
  )
  const unlisten = discovery.onEvent(() => {
    if (discovery.directory.get(target.id) === undefined) verdict.resolve(false)
  })
  try {
    return await Promise.race([discovery.rpc.reach(target).then(() => true), verdict.promise])
  } catch (error) {
    if (!(error instanceof ActorDied)) throw error
    // A missing route is no reason to doubt that the actor lives.
    if (!(error.cause instanceof NoRoute)) discovery.lookupFailed(target.id)
    return false
  } finally {
    timer.stop()
    unlisten()
  }
}
