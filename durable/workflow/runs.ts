// A replica's part in running workflows. Only an actor that serves one loads this.
import type { BackgroundTask } from '../../node/async/background-task.ts'
import { readEnv } from '../../node/input/environment.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../patterns/service/balancer.ts'
import type { Member } from '../../patterns/service/member.ts'
import type { ChangeNotices } from '../feed/change-notices.ts'
import type { Watches } from '../feed/watches.ts'
import type { FieldUpkeep } from '../fields/upkeep.ts'
import type { Self } from '../kind/entity-types.ts'
import { type Kind, kinds } from '../kind/kind.ts'
import { ENTITY_POLL_MS, type Reply } from '../kind/protocol.ts'
import { isQueueKey } from '../kind/run-names.ts'
import type { RunStatus } from '../kind/run-state.ts'
import type { Liveness } from '../routing/liveness.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { isSameReplica, ownReplicaId, type ReplicaId } from '../routing/replica-id.ts'
import { splitPath } from '../store/format.ts'
import { RetryLog, storeTask } from '../store/retry-log.ts'
import type { Store, StoreWrite } from '../store/store.ts'
import type { Owners } from '../timers/owners.ts'
import type { Calls } from '../transaction/calls.ts'
import { abortStepsWhenCutOff } from './cut-off.ts'
import { Drivers } from './drivers.ts'
import { Follower } from './follower.ts'
import { applyMessage, type Message } from './functions.ts'
import type { LoadTimer } from './journal.ts'
import { decodeRun, LocalCalls, refOf, type RunRef } from './local-calls.ts'
import { RunFinder } from './run-finder.ts'
import { RunStats } from './run-stats.ts'
import { driverOf, type QueuedRun, type Run } from './run.ts'
import { TRIAL_VARIABLE } from './trial-variable.ts'
import type { RunHost } from './workflow-row.ts'

/** Runs that one search for lost drivers repairs at a time. */
const CHECKS_AT_ONCE = 256

export interface RunsOptions {
  readonly runtime: ActorRuntime
  readonly directory: ReplicaDirectory
  readonly store: Store
  readonly calls: Calls
  readonly liveness: Liveness
  readonly owners: Owners
  readonly watches: Watches
  readonly notices: ChangeNotices
  /** By workflow. */
  readonly upkeeps: ReadonlyMap<string, FieldUpkeep>
  readonly now: () => number
  readonly hasStore: () => boolean
}

export class Runs implements RunHost {
  readonly calls: LocalCalls
  readonly finder: RunFinder
  readonly drivers: Drivers
  readonly stats: RunStats
  readonly loadTimer: LoadTimer
  readonly #options: RunsOptions
  readonly #log: RetryLog
  readonly #sweeps: BackgroundTask
  /** The workflows whose replicas have changed since they were last searched. */
  readonly #unswept = new Set<string>()

  constructor(options: RunsOptions) {
    const { runtime, store, upkeeps, owners, now } = options
    const isOwn = (ref: RunRef): boolean => this.#isOwn(ref)
    this.#options = options
    this.#log = new RetryLog(runtime.scope)
    this.calls = new LocalCalls(runtime.scope, options.calls, store)
    this.loadTimer = this.calls.loadTimer
    this.finder = new RunFinder(store, upkeeps)
    this.drivers = new Drivers({ runtime, calls: this.calls, replica: () => this.replica, now, isOwn })
    this.stats = new RunStats(this.finder, this.drivers, (ref) => owners.isOwn(ref))
    this.#sweeps = storeTask(runtime.scope, 'looking for runs without a replica', ENTITY_POLL_MS, () => this.#sweep())
  }

  get replica(): ReplicaId {
    return ownReplicaId(this.#options.runtime)
  }

  /** In a release that starts on trial, checks that the open runs fit its code. @throws GreenroomError `RUNS_DO_NOT_FIT` */
  async checkOnTrial(): Promise<void> {
    if (!(Date.now() < Number(readEnv(TRIAL_VARIABLE)))) return
    const { checkOpenRuns } = await import('./trial.ts')
    await checkOpenRuns(this)
  }

  /** Runs until the actor is cancelled. */
  start(): void {
    const { runtime, directory, liveness, upkeeps, hasStore } = this.#options
    const workflows = [...upkeeps.keys()]
    const unlisten = runtime.discovery.onEvent((event) => {
      if ('record' in event) this.#sweepSoon(event.record?.modules ?? [])
    })
    runtime.atEnd(unlisten)
    this.#sweepSoon(workflows)
    abortStepsWhenCutOff({ runtime, directory, liveness, drivers: this.drivers, workflows, hasStore })
  }

  /** Handles a message within the transaction of its row. */
  apply(kind: Kind, self: Self<unknown>, message: Message): unknown {
    return applyMessage(kind, this, self, message)
  }

  /** Starts or informs the driver of a row that this replica has changed. Returns the run's status, if it is one. */
  noteCommit({ path, state }: StoreWrite): RunStatus | undefined {
    const ref = this.#refOf(path)
    if (ref === undefined) return undefined
    const run = decodeRun(state)
    this.drivers.noteCommit(ref, run)
    const driver = driverOf(run)
    if (driver !== undefined && driver.peerId !== this.#options.runtime.self.id)
      this.#options.notices.tellReplica(path, driver.peerId)
    return run.status
  }

  /** Takes the notice that a row was changed elsewhere. */
  noteChange(path: string): void {
    const ref = this.#refOf(path)
    // A poll or the run's timer makes up for a failure.
    if (ref !== undefined) this.drivers.refresh(ref).catch((error: unknown) => this.#log.note('reading a run', error))
  }

  /** Serves `$follow`. */
  follow(ref: RunRef, user: string | undefined, isForwarded: boolean): AsyncGenerator<Reply, void> {
    const { runtime, watches } = this.#options
    return new Follower({ runtime, watches, drivers: this.drivers, ref, user, isForwarded }).follow()
  }

  chooseDriver(kind: Kind, key: string, misfits: readonly ReplicaId[], prefersOwner: boolean): ReplicaId | undefined {
    const { scope, drain } = this.#options.runtime
    const own = this.replica
    const fits = (replica: ReplicaId): boolean => !misfits.some((misfit) => isSameReplica(misfit, replica))
    const isAble = !scope.cancelled && !drain.hasBegun && fits(own)
    if (isAble && !prefersOwner) return own
    const able = this.#candidates(kind).filter(({ record }) => fits(record) && (isAble || record.peerId !== own.peerId))
    const chosen = choose(able, key)?.record
    return chosen === undefined ? (isAble ? own : undefined) : { peerId: chosen.peerId, inc: chosen.inc }
  }

  silenceOf(kind: Kind, replica: ReplicaId): number {
    return this.#options.liveness.silenceOf(kind.name, replica)
  }

  async *queued(kind: Kind, queue: string): AsyncGenerator<QueuedRun> {
    for await (const { key, run } of this.finder.find(kind, { where: { group: queue }, orderBy: { ticket: 'asc' } }))
      if (run.status === 'queued') yield [key, run.slot, run.ticket, run.begunAt === undefined]
  }

  #sweepSoon(modules: readonly string[]): void {
    for (const name of modules) if (this.#options.upkeeps.has(name)) this.#unswept.add(name)
    if (this.#unswept.size > 0) this.#sweeps.wake()
  }

  async #sweep(): Promise<void> {
    for (const name of this.#unswept) {
      this.#unswept.delete(name)
      try {
        if (this.#options.owners.isActive(name) && this.finder.canFind) await this.#sweepWorkflow(kinds.get(name)!)
      } catch (error) {
        this.#unswept.add(name)
        throw error
      }
    }
  }

  /** Checks the runs of this replica's keys that may have lost their driver, or that a new replica may fit. */
  async #sweepWorkflow(kind: Kind): Promise<void> {
    let checks: RunRef[] = []
    const checkAll = async (): Promise<void> => {
      await Promise.all(checks.map(async (ref) => await this.calls.callOnce(ref, '$check')))
      checks = []
    }
    for (const status of ['running', 'stuck']) {
      for await (const { key, run } of this.finder.find(kind, { where: { status }, orderBy: { startedAt: 'asc' } })) {
        const ref = refOf(kind, key)
        if (this.#options.owners.isOwn(ref) && this.#needsCheck(ref, run)) checks.push(ref)
        if (checks.length === CHECKS_AT_ONCE) await checkAll()
      }
    }
    await checkAll()
  }

  #needsCheck({ kind, path }: RunRef, run: Run): boolean {
    const driver = driverOf(run)
    if (driver === undefined) return true
    return isSameReplica(driver, this.replica) ? !this.drivers.isActive(path) : this.silenceOf(kind, driver) > 0
  }

  #isOwn({ kind, key }: RunRef): boolean {
    const owner = choose(this.#candidates(kind), key)
    if (owner === undefined || owner.record.peerId === this.#options.runtime.self.id)
      return !this.#options.runtime.drain.hasBegun
    this.#options.directory.replicasOf(kind.name).probe(owner)
    return false
  }

  #candidates(kind: Kind): readonly Member[] {
    return this.#options.directory.replicasOf(kind.name).candidates('')
  }

  #refOf(path: string): RunRef | undefined {
    const { kind, key } = splitPath(path)
    return this.#options.upkeeps.has(kind) && !isQueueKey(key) ? { kind: kinds.get(kind)!, key, path } : undefined
  }
}
