import { setTimeout as delay } from 'node:timers/promises'
import { FIND_OPTIONS, selectMembers, type Where } from '../discovery/lookup/selection.ts'
import { describeError, GreenroomError, InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type Checked, type OptionTypes, readOptions } from '../node/input/read-options.ts'
import type { Milliseconds } from '../node/scopes/times.ts'
import { currentScope, currentSignal, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../node/scopes/fail-after-loop-time.ts'
import { cancelScope } from '../node/scopes/timeouts.ts'
import { ChaosMesh } from '../features/chaos/chaos-mesh.ts'
import { ChaosRun, RECOVER_MS } from '../features/chaos/chaos-run.ts'
import {
  type ChaosReport,
  type Fault,
  FAULT_KINDS,
  type FaultKind,
  MAX_FAULT_MS,
  MAX_FAULTS,
  showFault,
} from '../features/chaos/fault.ts'
import { planFaults, randomSeed } from '../features/chaos/plan-faults.ts'
import type { MeshObserver } from '../features/observer/mesh-observer.ts'
import { observeMesh } from '../features/observer/observe-mesh.ts'
import { runtimeHere } from '../nursery/runtime/actor-runtime.ts'

/** Milliseconds between two checks of the invariant. */
const CHECK_MS = 20

/** Options for {@link runChaos}. */
export interface ChaosOptions {
  /** Fixes the schedule; a whole number from 0. Default: random. */
  readonly seed?: number
  /** Must hold before, during and after the faults. It fails by throwing or by returning `false`. Default: none. */
  readonly invariant?: () => unknown
  /**
   * Must hold again within `recoverMs` of each fault; an error or `false` means not yet. Default: as many selected actors
   * run as before the fault.
   */
  readonly recovered?: () => unknown
  /** The number of faults, 1 to 10,000; default 10. */
  readonly count?: number
  /** The kinds of faults. Default: all kinds that have a target. */
  readonly kinds?: readonly FaultKind[]
  /** Selects the targets among the actors of roots that allow chaos; default all. */
  readonly where?: Where
  /** Lets kills hit roots, which no supervisor restarts; default false. */
  readonly killRoots?: boolean
  /** The longest freeze, partition or delay, 1 to 600,000 milliseconds; default 5,000. */
  readonly maxFaultMs?: Milliseconds
  /** The mean pause between faults, 0 to 60,000 milliseconds; default 200. */
  readonly pauseMs?: Milliseconds
  /** The time allowed for each recovery, 1 to 600,000 milliseconds; default 30,000. */
  readonly recoverMs?: Milliseconds
  /**
   * Runs these faults instead of drawing them, for example a part of a schedule that failed. Default: drawn from the
   * seed.
   */
  readonly schedule?: readonly Fault[]
  /**
   * Called and awaited when a fault has begun, for example to start a killed root again. Numbers start at 1. Default:
   * none.
   */
  readonly onFault?: (fault: Fault, number: number) => unknown
  /** The name of a running mesh. Default: the current actor's mesh. */
  readonly mesh?: string
}

const CHAOS_OPTIONS: OptionTypes<ChaosOptions> = {
  seed: option.integer(0, Number.MAX_SAFE_INTEGER),
  invariant: option.callback,
  recovered: option.callback,
  count: option.integer(1, MAX_FAULTS),
  kinds: option.list(option.oneOf(FAULT_KINDS)),
  ...FIND_OPTIONS,
  killRoots: option.boolean,
  maxFaultMs: option.orDuration(option.integer(1, MAX_FAULT_MS)),
  pauseMs: option.milliseconds(0, 60_000),
  recoverMs: option.milliseconds(1, MAX_FAULT_MS),
  schedule: option.list(readFault, MAX_FAULTS),
  onFault: option.callback,
  mesh: option.string(),
}

const FAULT_FIELDS: OptionTypes<Fault> = {
  atMs: option.milliseconds(0),
  kind: option.oneOf(FAULT_KINDS),
  target: option.string(),
  index: option.integer(0, Number.MAX_SAFE_INTEGER),
  forMs: option.milliseconds(0, MAX_FAULT_MS),
  delayMs: option.milliseconds(0, MAX_FAULT_MS),
}

/** A chaos run has failed. The message has the seed and the schedule, and `cause` the error. Code `CHAOS_FAILED`. */
export class ChaosFailed extends GreenroomError {
  readonly report: ChaosReport

  constructor(report: ChaosReport, cause: unknown) {
    super('CHAOS_FAILED', showFailure(report, cause), { cause })
    this.report = report
  }
}

/**
 * Runs a seeded schedule of faults, and checks an invariant throughout. Kills, freezes, partitions and delays come one
 * at a time. It works in a test mesh, and on roots with `allowChaos: true`. The calling actor and its ancestors are
 * never targets.
 *
 * If the surrounding scope is cancelled, as when a kill fails the nursery, the seed and the schedule go to stderr.
 *
 * The invariant is checked every 20 ms. The same seed, options and actor names give the same schedule, although your
 * program's timing may differ. In a test mesh, all actors share one thread, so a freeze only silences the actor's
 * connections. Run only one schedule at a time in a mesh, because a new partition or delay ends the previous one.
 *
 * @throws ChaosFailed if the invariant fails, the mesh does not recover in time, or no fault could be injected
 * @throws GreenroomError `CHAOS_NOT_ALLOWED` if no root allows chaos, `NO_CHAOS_TARGET` if no actor can be hit
 * @throws NotGranted if no root takes faults, and one has refused for lack of the right `chaos`
 * @throws InvalidArgument if an option is invalid
 * @example
 * ```ts
 * await using mesh = await openTestMesh()
 * const frank = await mesh.startActor('frank', { modules: [theatre] })
 * await mesh.act(() => runChaos({ seed: 7, recovered: () => frank.portal.run(movieTheatreQuestion) }))
 * ```
 */
export async function runChaos(options: ChaosOptions = {}): Promise<ChaosReport> {
  const given = readOptions('runChaos', options, CHAOS_OPTIONS)
  // A test must not hit a real mesh only because GREENROOM_MESH is set.
  if (given.mesh === undefined && runtimeHere() === undefined)
    throw new InvalidArgument("runChaos needs a mesh: call it inside mesh.act() or run(), or pass the option 'mesh'")
  const observer = await observeMesh(given.mesh === undefined ? {} : { mesh: given.mesh })
  // With `await using` here, an old Node would fail to parse this entry before it could name the version that is needed.
  return await injectFaults(observer, given).finally(() => observer[Symbol.asyncDispose]())
}

async function injectFaults(observer: MeshObserver, given: Checked<ChaosOptions>): Promise<ChaosReport> {
  const { seed = randomSeed(), count = 10, maxFaultMs = 5_000, pauseMs = 200, recoverMs = RECOVER_MS } = given
  const { where = {}, killRoots = false, kinds, invariant, recovered, onFault } = given
  const mesh = new ChaosMesh(observer, {
    select: (members) => selectMembers(members, { where }),
    killRoots,
    self: runtimeHere()?.self.id,
  })
  const first = await mesh.open()
  const schedule = given.schedule ?? planFaults(first, { seed, kinds, count, maxFaultMs, pauseMs })
  const run = new ChaosRun(mesh, { seed, schedule, recoverMs, recovered, onFault })
  // A call in the invariant may have to wait out a fault and its recovery.
  const checkMs = recoverMs + Math.max(0, ...schedule.map(({ forMs }) => forMs))
  const check = async (): Promise<void> => {
    const holds = await failAfterLoopTime(
      checkMs,
      async () => await untilCancelled(currentScope(), Promise.resolve(invariant?.())),
    )
    if (holds === false) throw new Error('the invariant returned false')
  }
  try {
    await whileChecking(check, async () => {
      for await (const { outcome, why } of run.results())
        if (outcome === 'unrecovered') throw new Error(`the mesh did not recover within ${recoverMs} ms: ${why}`)
    })
    if (run.report.results.every(({ outcome }) => outcome === 'skipped')) throw new Error('no fault was injected')
    return run.report
  } catch (error) {
    // The test's clean-up should not run into the last fault. Only a cancel ends this wait early.
    await run.untilOver().catch(() => {})
    const { reason } = currentScope()
    if (reason === undefined) throw new ChaosFailed(run.report, error)
    console.error(showFailure(run.report, reason))
    throw reason
  }
}

/** Runs `check` before, during and after `body`. The first error cancels the other and is thrown. */
async function whileChecking(check: () => Promise<void>, body: () => Promise<void>): Promise<void> {
  await check()
  const errors: unknown[] = []
  await cancelScope(async (scope) => {
    const fail = (error: unknown): void => {
      errors.push(error)
      scope.cancel('the chaos run has failed')
    }
    let isDone = false
    const watch = async (): Promise<void> => {
      for (let isLast = false; !isLast; await check()) {
        await delay(CHECK_MS, undefined, { signal: currentSignal() })
        isLast = isDone
      }
    }
    const finish = (): void => {
      isDone = true
    }
    await Promise.all([body().then(finish, fail), watch().catch(fail)])
  })
  if (errors.length > 0) throw errors[0]
}

function showFailure({ seed, schedule, results }: ChaosReport, cause: unknown): string {
  const lines = schedule.map((fault, place) => {
    const { outcome = 'not reached', recoveryMs, why } = results[place] ?? {}
    const result = `${outcome}${recoveryMs === undefined ? '' : ` in ${recoveryMs} ms`}${why === undefined ? '' : `: ${why}`}`
    return `${place === results.length - 1 ? '>' : ' '} ${place + 1}. at ${fault.atMs} ms: ${showFault(fault)} (${result})`
  })
  const when = results.length === 0 ? 'before the first fault' : `at fault ${results.length}`
  return [`chaos with seed ${seed} failed ${when}: ${describeError(cause)}`, ...lines].join('\n')
}

function readFault(value: unknown, path: string): Fault {
  const fault = option.nested(FAULT_FIELDS)(value, path)
  const required = [
    'atMs',
    'kind',
    'target',
    'forMs',
    ...(fault.kind === 'delay' ? (['delayMs'] as const) : []),
  ] as const
  for (const field of required) if (fault[field] === undefined) throw new InvalidArgument(`${path}.${field} is missing`)
  return fault
}
