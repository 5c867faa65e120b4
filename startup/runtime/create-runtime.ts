import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ExitHandlers } from '../../node/actor/exit-handlers.ts'
import { warnOfSlowness } from '../../node/actor/log.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { outerRelay, relayAddress } from '../../node/network/connections/multiaddrs.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { PatternRegistry } from '../../telemetry/pattern-stats.ts'
import { Carriers } from '../../nursery/process/carriers.ts'
import { Children } from '../../nursery/process/children.ts'
import { finishMsOf } from '../../nursery/process/orderly-end.ts'
import type { ActorRuntime, LiveNursery } from '../../nursery/runtime/actor-runtime.ts'
import type { Boot, Calls, LocalActor } from './boot-stages.ts'
import type { CancelRequests } from '../../nursery/runtime/cancel-requests.ts'
import { Drain } from '../../nursery/runtime/drain.ts'
import { msUntilStopDeadline } from '../../nursery/runtime/stop-deadline.ts'
import { holdableWait, STOP_TIMEOUT_MS, type Teardown } from '../../nursery/runtime/teardown.ts'
import { listWork, unfinishedDuties } from '../../nursery/runtime/unfinished-work.ts'
import { runningTime } from '../../node/scopes/clock.ts'
import { heldMs, SHUTDOWN } from '../../node/scopes/holds.ts'
import { debugHooks } from '../../rpc/debug-hooks.ts'
import { setFeatures } from '../../nursery/runtime/feature.ts'
import { FEATURES } from '../features.ts'

/** Milliseconds of the grace period that are reserved for `onExit` handlers, but at most a quarter of it. */
const RELEASE_MS = 200
/** How long a stopping actor waits for an arbiter to confirm that its claims are released. @limit Internal */
const CONFIRM_RELEASE_MS = 1_000

/** The boot stage that assembles the started parts, and adds the means to start children and to stop. */
export function createRuntime(
  { options, hooks, scope, teardown }: Boot,
  local: LocalActor,
  { rpc, cancels }: Calls,
  discovery: Discovery,
): ActorRuntime {
  const { network, actor, self, root, events, observation, meter, stats, exits } = local
  const { secrets } = options
  const relayForChildren = (): string | undefined =>
    options.relay ??
    hooks.map((hook) => hook.relayForChildren?.()).find(Boolean) ??
    outerRelay(self.addresses) ??
    (options.network?.relays ? relayAddress(network.nearby()) : undefined)
  const carriers =
    options.carriers ??
    new Carriers(
      () => ({
        secrets: secrets.valid(),
        parent: { ...self, addresses: network.nearby() },
        relay: relayForChildren(),
        depth: options.depth + 1,
      }),
      options.warmActors,
    )
  teardown.add(() => carriers.pool?.close())

  let { banned } = options
  let stopping: Promise<void> | undefined
  const nurseries = new Map<LiveNursery, Promise<void>>()
  const children = new Children(observation)
  const runtime: ActorRuntime = {
    options,
    actor,
    self,
    root,
    scope,
    network,
    rpc,
    discovery,
    carriers,
    events,
    observation,
    meter,
    history: local.history,
    patterns: new PatternRegistry(),
    state: new Map(),
    children,
    drain: new Drain(discovery, network, children, options),
    startedAt: stats.since,
    get relay() {
      return relayForChildren()
    },
    get banned() {
      return banned
    },
    applyAccess(access) {
      secrets.set(access.secrets)
      discovery.ban(access.banned)
      runtime.shareAccess(access)
    },
    shareAccess(access) {
      banned = access.banned
      carriers.tell({ type: 'access', ...access })
    },
    async publishAddresses(addresses) {
      local.setAddresses(addresses)
      await discovery.moved(addresses)
    },
    async track(nursery, run) {
      const ended = Promise.withResolvers<void>()
      nurseries.set(nursery, ended.promise)
      try {
        return await run()
      } finally {
        nurseries.delete(nursery)
        ended.resolve()
      }
    },
    nurseries: () => [...nurseries.keys()],
    atEnd: (step) => teardown.add(step),
    // Exit handlers are user code, so they need a scope of this actor that is not cancelled.
    stop: async (why) =>
      await CancelScope.beside(scope).run(() => {
        stopping ??= stopRuntime(runtime, why, { nurseries, cancels, exits, teardown })
        return stopping
      }),
    assertCleanedUp() {
      if (exits.failure !== undefined) throw exits.failure
    },
  }
  setFeatures(runtime, FEATURES)
  for (const hook of hooks) hook.attach?.(runtime)
  return runtime
}

interface StopState {
  readonly nurseries: ReadonlyMap<LiveNursery, Promise<void>>
  readonly cancels: CancelRequests
  readonly exits: ExitHandlers
  readonly teardown: Teardown
}

/** Cancels the actor's work and waits for it, runs the exit handlers, and tears down the boot stages. */
async function stopRuntime(
  runtime: ActorRuntime,
  why: string | Cancelled,
  { nurseries, cancels, exits, teardown }: StopState,
): Promise<void> {
  const { options, scope, discovery, rpc, drain } = runtime
  const begun = runningTime() - heldMs(SHUTDOWN)
  scope.cancel(why)
  // A nursery that outlived a timer of an entity has lost its link to this scope. A shielded one has another top.
  for (const nursery of nurseries.keys()) if (nursery.scope.top === scope) nursery.scope.cancel(scope.reason)
  const isOrderly = finishMsOf(scope.reason) > 0
  if (drain.finishMs > 0) await options.tellParent?.({ type: 'needsTime', ms: drain.finishMs })
  await cancels.audited
  discovery.leave()
  // Shutdown escalation bounds this wait.
  await Promise.all(nurseries.values())
  await debugHooks?.untilResumed()
  // Calls and claimed work finish first, because they may use resources that the exit handlers release.
  const graceMs = options.graceMs || STOP_TIMEOUT_MS
  const releaseMs = Math.min(RELEASE_MS, graceMs / 4)
  await holdableWait(
    graceMs - releaseMs,
    Promise.all([rpc.idle(), ...discovery.claimedWork.values().map(({ ended }) => ended)]),
  )
  const duties = warnOfCutOff(runtime, graceMs)
  // No parent kills a root, so each of its steps gets a whole period.
  const usedMs = (): number => (options.graceMs === undefined ? 0 : runningTime() - heldMs(SHUTDOWN) - begun)
  const leftMs = (): number => Math.max(graceMs - usedMs(), finishMsOf(scope.reason), drain.finishMs)
  await runExitHandlers(runtime, exits, Math.max(releaseMs, leftMs()), isOrderly ? duties : undefined)
  await holdableWait(Math.min(STOP_TIMEOUT_MS, leftMs()), drain.flush())
  // Clean-up code may have left new nurseries open. Their children get the usual time.
  for (const late of nurseries.keys()) late.scope.cancel(scope.reason)
  await holdableWait(2 * graceMs, Promise.all(nurseries.values()))
  const spareMs = Math.min(options.graceMs === undefined ? Infinity : graceMs - usedMs(), msUntilStopDeadline()) / 2
  await Promise.all([discovery.releaseClaims(Math.min(CONFIRM_RELEASE_MS, spareMs)), discovery.untilLeft(spareMs)])
  await runtime.history?.flush()
  // A busy parent needs time to read the last replies. Its shutdown escalation bounds this wait.
  await holdableWait(graceMs, rpc.close(options.graceMs || undefined))
  await teardown.run()
}

/**
 * Tells the parent before and after, so that it knows of a cut even if it has to kill this actor.
 *
 * @param duties names other work that was cut off, and that must fail the nursery
 */
async function runExitHandlers(
  { options }: ActorRuntime,
  exits: ExitHandlers,
  ms: number,
  duties?: string,
): Promise<void> {
  const handlers = 'its onExit handlers'
  if (!exits.isEmpty) await options.tellParent?.({ type: 'cleanUp', unfinished: handlers, isOver: false })
  await exits.run(ms)
  const unfinished =
    exits.failure === undefined
      ? duties
      : exits.failure.code === 'CLEAN_UP_FAILED'
        ? `${handlers}, because ${exits.failure.message}`
        : handlers
  await options.tellParent?.({ type: 'cleanUp', unfinished, isOver: true })
}

/** Returns a list of the work that it has warned of. */
function warnOfCutOff(runtime: ActorRuntime, graceMs: number): string | undefined {
  const cut = unfinishedDuties(runtime)
  if (cut.length === 0) return undefined
  const cure = '. Its name passes on when its lease has run out: to wait for the work, run it in a nursery'
  const ofClaims = runtime.discovery.claimedWork.size > 0 ? cure : ''
  warnOfSlowness('nursery', `the grace period of ${graceMs} ms is over; cut off: ${listWork(cut)}${ofClaims}`)
  return listWork(cut)
}
