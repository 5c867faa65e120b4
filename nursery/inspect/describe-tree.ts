import type { ActorRef, Cancelled } from '../../node/errors/errors.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { namedWaits } from '../../node/scopes/waits.ts'
import { calledKey } from '../../rpc/caller/call-scope.ts'
import { ask, isBuiltin } from '../../rpc/functions/define-builtin.ts'
import { TREE } from '../events/builtins.ts'
import { Portal } from '../../rpc/caller/portal.ts'
import { type ActorRuntime, currentRuntime, type LiveNursery } from '../runtime/actor-runtime.ts'
import { fromFeatures } from '../runtime/feature.ts'
import {
  type ActorTree,
  type ChildTree,
  type EndedChild,
  MAX_TREE_ALL_ENTRIES,
  MAX_TREE_CHILDREN,
  MAX_TREE_ENDED,
  MAX_TREE_ENTRIES,
  MAX_TREE_TEXT,
  type NurseryTree,
  type ServedCall,
  TREE_TIMEOUT_MS,
  type TreeBounds,
  treeTimeoutType,
  type PendingWait,
} from '../events/actor-tree.ts'
import { type ChildRecorder, whyCancelled } from '../events/report.ts'
import { guardedOnOpenHost } from '../process/hosted-owners.ts'
import { wallClock } from './wall-clock.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { cutKey, showCalled } from '../../node/actor/show-key.ts'

/** Children get this share of their parent's timeout, so the parent has time to report those that do not answer. */
const SHARE_BELOW = 0.75

/** Options for `describeTree`. */
export interface TreeOptions {
  /** Milliseconds to wait for descendants to answer: above 0, at most 60,000. Default 1,000. */
  readonly timeoutMs?: Milliseconds
}

export const TREE_OPTIONS: OptionTypes<TreeOptions> = { timeoutMs: treeTimeoutType }

/**
 * Returns a snapshot of this actor and its descendants: nurseries, actors, tasks, current waits, restarts and recent
 * exits. Pass a portal to describe another actor.
 *
 * A child that is too busy to answer in time is marked `silent`, and the rest of the tree is still returned. At most
 * 2,000 children are listed; the others are counted.
 *
 * @throws ActorDied if the portal's actor cannot be reached
 * @throws GreenroomError `NO_ACTOR` if no portal is given and this process is not an actor
 * @example
 * ```ts
 * console.log(showTree(await describeTree()))
 * console.log(showTree(await describeTree(await waitForActor('gretchen'))))
 * ```
 */
export async function describeTree(options?: TreeOptions): Promise<ActorTree>
/** Returns a snapshot of any actor in the mesh and its descendants. */
export async function describeTree(actor: Portal, options?: TreeOptions): Promise<ActorTree>
export async function describeTree(
  actorOrOptions: Portal | TreeOptions = {},
  optionsOfActor: TreeOptions = {},
): Promise<ActorTree> {
  const actor = actorOrOptions instanceof Portal ? actorOrOptions : undefined
  const options = actorOrOptions instanceof Portal ? optionsOfActor : actorOrOptions
  const { timeoutMs = TREE_TIMEOUT_MS } = readOptions('describeTree', options, TREE_OPTIONS)
  if (actor === undefined) return await describeOwnTree(currentRuntime(), timeoutMs)
  return readTree(await ask(actor, TREE, timeoutMs))
}

/** Describes an actor of this process and its descendants, for a reader in this process. */
export async function describeOwnTree(runtime: ActorRuntime, timeoutMs: number): Promise<ActorTree> {
  return readTree(await describeActor(runtime, { timeoutMs, children: MAX_TREE_CHILDREN }))
}

/** A child as it travels. The last release sends and reads `hostingRoot` only under the name `host`. */
interface SentChild extends ChildTree {
  readonly host?: ActorRef | undefined
}

/** Turns a tree as it travels into the public one. */
function readTree(tree: ActorTree): ActorTree {
  const nurseries = tree.nurseries.map((nursery) => ({ ...nursery, children: nursery.children.map(readChild) }))
  return { ...tree, nurseries }
}

function readChild({ host, hostingRoot = host, actor, ...child }: SentChild): ChildTree {
  return { ...child, ...(hostingRoot && { hostingRoot }), ...(actor && { actor: readTree(actor) }) }
}

/** Describes an actor of this process for another process, and asks its children over the IPC channel. */
export async function describeActor(runtime: ActorRuntime, bounds: TreeBounds): Promise<ActorTree> {
  const { actor, scope } = runtime
  const waits = waitsOf(runtime)
  const serves = servesOf(runtime)
  const nurseries = runtime.nurseries()
  let room = bounds.entries ?? MAX_TREE_ALL_ENTRIES
  const shownWaits = waits.slice(0, Math.min(MAX_TREE_ENTRIES, room))
  room -= shownWaits.length
  const shownServes = serves.slice(0, Math.min(MAX_TREE_ENTRIES, room))
  room -= shownServes.length
  return {
    name: actor.name,
    id: actor.id,
    pid: process.pid,
    at: Date.now(),
    since: runtime.startedAt,
    cancelled: cancelOf(scope.reason),
    waits: shownWaits,
    serves: shownServes,
    ...fromFeatures(runtime, (feature) => feature.tree?.(runtime)),
    nurseries: await describeNurseries(nurseries.slice(0, MAX_TREE_ENTRIES), { ...bounds, entries: room }),
    leftOut:
      waits.length -
      shownWaits.length +
      serves.length -
      shownServes.length +
      Math.max(0, nurseries.length - MAX_TREE_ENTRIES),
  }
}

function waitsOf({ rpc }: ActorRuntime): PendingWait[] {
  const since = wallClock()
  const calls = rpc.activeCalls().made.map((call): PendingWait => {
    const { functionId, scope, actor } = call
    const key = isBuiltin(functionId) ? undefined : calledKey(scope)
    return {
      what: truncate(`calling ${showCalled({ functionId, key })} in ${actor.name}`, MAX_TREE_TEXT),
      since: since(call.since),
      actor: { name: actor.name, id: actor.id },
      ...(key !== undefined && { key: cutKey(key) }),
    }
  })
  const waits = namedWaits().map((wait): PendingWait => ({
    what: truncate(wait.what, MAX_TREE_TEXT),
    since: since(wait.since),
  }))
  return [...calls, ...waits].toSorted((a, b) => a.since - b.since)
}

function servesOf({ rpc, discovery }: ActorRuntime): ServedCall[] {
  const since = wallClock()
  return rpc
    .activeCalls()
    .served.map((call): ServedCall => {
      const name = discovery.state.registry.get(call.peer)?.name ?? ''
      return {
        functionId: truncate(call.functionId, MAX_TREE_TEXT),
        ...(call.key !== undefined && { key: cutKey(call.key) }),
        caller: { name, id: call.peer },
        since: since(call.since),
      }
    })
    .toSorted((a, b) => a.since - b.since)
}

/** Spends the size budget on direct children first, then splits the rest equally among their subtrees. */
async function describeNurseries(nurseries: readonly LiveNursery[], bounds: TreeBounds): Promise<NurseryTree[]> {
  let room = bounds.children
  let entries = bounds.entries ?? MAX_TREE_ALL_ENTRIES
  const chosen = nurseries.map((nursery) => {
    const alive = nursery.recorder.alive()
    const shown = alive.slice(0, room)
    room -= shown.length
    const ended = nursery.recorder.ended(Math.min(MAX_TREE_ENDED, entries))
    entries -= ended.length
    return { nursery, shown, ended, leftOut: alive.length - shown.length }
  })
  const asked = chosen.reduce(
    (sum, { shown }) => sum + shown.filter(({ process: carried }) => carried !== undefined).length,
    0,
  )
  const share = (rest: number): number => Math.floor(rest / Math.max(1, asked))
  const below = { timeoutMs: bounds.timeoutMs, children: share(room), entries: share(entries) }
  return await Promise.all(
    chosen.map(async ({ nursery, shown, ended, leftOut }) => ({
      ...(nursery.recorder.pool !== undefined && { pool: nursery.recorder.pool }),
      since: nursery.recorder.startedAt,
      cancelled: cancelOf(nursery.scope.reason),
      children: await Promise.all(shown.map(async (recorder) => await describeChild(recorder, below))),
      ended: ended.map(describeEnded),
      leftOut,
    })),
  )
}

async function describeChild(recorder: ChildRecorder, bounds: TreeBounds): Promise<SentChild> {
  const { name, id, kind, outcome, pid, hostingRoot, startMethod, startedAt, restartCount, restarts } = recorder.read()
  const last = restarts.at(-1)
  const child: SentChild = {
    name: truncate(name, MAX_TREE_TEXT),
    id,
    kind,
    outcome: recorder.state,
    pid,
    hostingRoot,
    host: hostingRoot,
    startMethod,
    since: startedAt,
    restarts: restartCount,
    ...(last === undefined ? {} : { lastRestart: { ...last, why: truncate(last.why, MAX_TREE_TEXT) } }),
  }
  if (recorder.process === undefined || outcome !== 'running') return child
  if (guardedOnOpenHost.has(recorder.process))
    return {
      ...child,
      silent: "it requires the right 'see', which its hosting root cannot check: ask the actor itself",
    }
  try {
    return { ...child, actor: await recorder.process.describe(bounds) }
  } catch (error) {
    return { ...child, silent: truncate(error instanceof Error ? error.message : String(error), MAX_TREE_TEXT) }
  }
}

function describeEnded(recorder: ChildRecorder): EndedChild {
  const { name, id, kind, startedAt, endedAt = startedAt, outcome, restartCount } = recorder.read()
  return {
    name: truncate(name, MAX_TREE_TEXT),
    id,
    kind,
    since: startedAt,
    endedAt,
    outcome: outcome === 'done' || outcome === 'cancelled' ? outcome : 'failed',
    why: recorder.why === undefined ? undefined : truncate(recorder.why, MAX_TREE_TEXT),
    restarts: restartCount,
  }
}

/** Returns the bounds that an actor passes to its children. */
export function boundsBelow({ timeoutMs, ...others }: TreeBounds): TreeBounds {
  return { timeoutMs: timeoutMs * SHARE_BELOW, ...others }
}

function cancelOf(reason: Cancelled | undefined): string | undefined {
  return reason === undefined ? undefined : truncate(whyCancelled(reason), MAX_TREE_TEXT)
}
