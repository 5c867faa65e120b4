// Searches the store for runs that need another driver, whenever something has happened to the replicas.
import { areaLog } from '../../../node/actor/log.ts'
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { type Kind, kinds } from '../../kind/kind.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { DRIVER_SILENCE_MS, type Liveness } from '../../routing/liveness.ts'
import { isSameReplica } from '../../routing/replica-id.ts'
import { storeTask } from '../../store/retry-log.ts'
import type { Owners } from '../../timers/owners.ts'
import type { Drivers } from './drivers.ts'
import { describeRun, type LocalCalls, refOf, type RunRef } from '../format/local-calls.ts'
import type { Assignment } from '../format/operation-types.ts'
import { assignmentOf } from '../row/recovery.ts'
import { waitsForRemoved } from '../format/changes.ts'
import type { FoundRun, RunFinder } from '../format/run-finder.ts'
import { driverOf, type Run } from '../format/run.ts'
import { fieldsOf } from '../format/show-run.ts'
import type { RunHost } from '../row/workflow-row.ts'

/** How often a replica of a workflow reads the heartbeats of the others. @limit Internal */
const HEARTBEAT_POLL_MS = 2_000
/** Runs that one search repairs at a time. */
const REPAIRS_AT_ONCE = 256

export interface SweeperOptions {
  readonly runtime: ActorRuntime
  readonly liveness: Liveness
  readonly owners: Owners
  readonly host: RunHost
  readonly calls: LocalCalls
  readonly finder: RunFinder
  readonly drivers: Drivers
  readonly workflows: readonly string[]
}

export class Sweeper {
  readonly #options: SweeperOptions
  readonly #sweeps: BackgroundTask
  /** A task of its own, so that waking millions of runs does not delay the sweeps. */
  readonly #wakeUps: BackgroundTask
  /** The workflows that wait for a search. */
  readonly #unswept = new Set<string>()
  /** For each workflow, a text that names its usable and its lost replicas. A change of the text causes a search. */
  readonly #layouts = new Map<string, string>()
  /** Both by `performance.now()`. */
  #polledAt = Infinity
  #sweptAllAt = -Infinity

  constructor(options: SweeperOptions) {
    const { scope } = options.runtime
    this.#options = options
    this.#sweeps = storeTask(scope, 'looking for runs without a replica', ENTITY_POLL_MS, () => this.#sweep())
    this.#wakeUps = storeTask(scope, 'waking the runs whose wait was removed', ENTITY_POLL_MS, () => this.#wakeUp())
  }

  /** Runs until the actor is cancelled. */
  start(): void {
    const { runtime } = this.#options
    const unlisten = runtime.discovery.onEvent((event) => {
      if ('record' in event) this.#sweepSoon(event.record?.modules ?? [])
    })
    runtime.atEnd(unlisten)
    storeTask(runtime.scope, 'reading the heartbeats', HEARTBEAT_POLL_MS, async () => await this.#poll()).wake()
  }

  /** Searches if a replica has fallen silent, answers again or is lost. The mesh has no event for these changes. */
  followReplicas(workflow: string): void {
    const { liveness, owners } = this.#options
    const lost = liveness.others.filter((replica) => liveness.silenceOf(workflow, replica) >= DRIVER_SILENCE_MS)
    const layout = JSON.stringify([owners.describeLayout([workflow]), lost])
    if (layout !== this.#layouts.get(workflow)) this.#sweepSoon([workflow])
    this.#layouts.set(workflow, layout)
  }

  /** Takes a run over if the store confirms that its driver is lost. @throws StoreFailed */
  async takeOverIfLost(ref: RunRef, assignment: Assignment): Promise<void> {
    const { liveness, calls } = this.#options
    const isKept = await liveness.keepsRun(ref.kind.name, assignment.driver)
    if (isKept) return
    const problem = await calls.callOnce(ref, '$takeOver', assignment)
    if (problem !== undefined) areaLog('store').warn(`${describeRun(ref)} is stuck, because ${problem}`)
  }

  async #poll(): Promise<number> {
    const { liveness, workflows } = this.#options
    await liveness.read()
    for (const workflow of workflows) this.followReplicas(workflow)
    if (this.#mayHaveMissedRuns()) {
      this.#sweptAllAt = performance.now()
      this.#sweepSoon(workflows)
    }
    this.#polledAt = performance.now()
    return HEARTBEAT_POLL_MS
  }

  /** Whether this replica was paused or without its store, or shares the store with a replica that cannot send it notices. */
  #mayHaveMissedRuns(): boolean {
    if (performance.now() - this.#polledAt > 2 * HEARTBEAT_POLL_MS) return true
    return performance.now() - this.#sweptAllAt > DRIVER_SILENCE_MS && this.#options.liveness.hasOutsiders
  }

  #sweepSoon(modules: readonly string[]): void {
    for (const name of modules) if (this.#options.workflows.includes(name)) this.#unswept.add(name)
    if (this.#unswept.size === 0) return
    this.#sweeps.wake()
    this.#wakeUps.wake()
  }

  /**
   * Wakes the runs that wait for an operation which the code no longer has. This is repeated, because replicas with older
   * code can add such runs until they have gone.
   */
  async #wakeUp(): Promise<void> {
    const { owners, finder } = this.#options
    for (const kind of finder.canFind ? finder.workflows : [])
      if (kind.workflow!.removed.size > 0 && owners.isActive(kind.name))
        await this.#repairAll(kind, findRemovedWaits(finder, kind), (ref) => owners.isOwn(ref))
  }

  async #sweep(): Promise<void> {
    const { owners, finder, host } = this.#options
    for (const name of this.#unswept) {
      this.#unswept.delete(name)
      try {
        // The queue must look again too: a lost replica may have had unsent hints, and a new replica has room.
        host.queueOf(kinds.get(name)!).report(['missed'])
        if (owners.isActive(name) && finder.canFind) await this.#sweepWorkflow(kinds.get(name)!)
      } catch (error) {
        this.#unswept.add(name)
        throw error
      }
    }
  }

  async #sweepWorkflow(kind: Kind): Promise<void> {
    for (const status of ['running', 'stuck']) {
      const runs = this.#options.finder.find(kind, { where: { status }, orderBy: { startedAt: 'asc' } })
      await this.#repairAll(kind, runs, (ref, run) => this.#needsRepair(ref, run))
    }
  }

  async #repairAll(
    kind: Kind,
    runs: AsyncIterable<FoundRun>,
    isWanted: (ref: RunRef, run: Run) => boolean,
  ): Promise<void> {
    const found: [RunRef, Run][] = []
    const repairFound = async (): Promise<void> => {
      await Promise.all(found.splice(0).map(async ([ref, run]) => await this.#repair(ref, run)))
    }
    for await (const { key, run } of runs) {
      const ref = refOf(kind, key)
      if (isWanted(ref, run)) found.push([ref, run])
      if (found.length === REPAIRS_AT_ONCE) await repairFound()
    }
    await repairFound()
  }

  /** Only a key's usual replica replaces a lost driver, so that the runs spread over all replicas. */
  #needsRepair(ref: RunRef, run: Run): boolean {
    const { host, drivers, owners } = this.#options
    if (run.status === 'stuck')
      return run.misfits.length > 0 && host.chooseDriver(ref.kind, ref.key, run, false) !== undefined
    const driver = driverOf(run)
    if (isSameReplica(driver, host.replica)) return !drivers.isActive(ref.path)
    return owners.isOwn(ref) && (driver === undefined || host.silenceOf(ref.kind, driver) > 0)
  }

  async #repair(ref: RunRef, run: Run): Promise<void> {
    const { host, calls } = this.#options
    const driver = driverOf(run)
    if (driver !== undefined && host.silenceOf(ref.kind, driver) >= DRIVER_SILENCE_MS)
      await this.takeOverIfLost(ref, assignmentOf(run, driver))
    else await calls.callOnce(ref, '$check')
  }
}

/**
 * Yields the runs that wait for a removed operation. Runs with the same field `group` wait for the same name, so the first
 * run of each value decides for all.
 * @throws StoreFailed
 */
async function* findRemovedWaits(finder: RunFinder, kind: Kind): AsyncGenerator<FoundRun, void> {
  for (let group = 'shape'; ;) {
    const where = { group: { gt: group, lt: 'shape!' } }
    const [first] = await Array.fromAsync(
      finder.find(kind, { where, orderBy: { group: 'asc', ticket: 'asc' }, limit: 1 }),
    )
    if (first === undefined) return
    group = fieldsOf(first.run)['group'] as string
    if (waitsForRemoved(kind.workflow!, first.run))
      yield* finder.find(kind, { where: { group }, orderBy: { ticket: 'asc' } })
  }
}
