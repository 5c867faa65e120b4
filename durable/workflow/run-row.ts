// One transaction on a run's row, and the moves between its statuses. Nothing here runs a workflow's function, so the laws
// of a nursery hold whatever code is deployed.
//
//   new ──start──▶ queued ──slot──▶ running ──▶ done, failed, cancelled
//                    ▲                │  │
//                    ├── waiting ◀────┘  │        Without limits, a run passes over `queued`.
//                    └── stuck ◀─────────┘
import { Cancelled } from '../../node/errors/errors.ts'
import type { Self } from '../kind/entity-types.ts'
import type { Kind } from '../kind/kind.ts'
import { baseNameOf } from '../kind/run-names.ts'
import { hasEnded, type RunStatus } from '../kind/run-state.ts'
import type { Definition } from '../kind/workflow-definition.ts'
import { isSameReplica, type ReplicaId } from '../routing/replica-id.ts'
import { Transaction } from '../transaction/transaction.ts'
import { newId } from '../transaction/turn.ts'
import { append, encodeValue, type Entry, type LoadTimer } from './journal.ts'
import { asRun, type Cancel, isOpen, type OpenNursery, type QueuedRun, type Run, RUN_SCOPE, type Wait } from './run.ts'

/**
 * How often a run's driver is checked: after its age, within these bounds. The end of a replica is noticed without that.
 * @limit Internal, with MAX_DRIVER_CHECK_MS
 */
const DRIVER_CHECK_MS = 10_000
const MAX_DRIVER_CHECK_MS = 300_000
/** The same while it is in doubt. A probe finds a silent replica in less time. */
export const DOUBT_CHECK_MS = 3_000
/** A stuck run is tried again at least this often, also if no replica has changed. @limit Internal */
export const STUCK_RETRY_MS = 3_600_000

/** What a transaction needs of the replica that runs it. */
export interface RunHost {
  readonly replica: ReplicaId
  readonly loadTimer: LoadTimer
  /** The replica that should drive a run, if any can. It prefers this one, unless that is stopping or `prefersOwner` is set. */
  chooseDriver(kind: Kind, key: string, misfits: readonly ReplicaId[], prefersOwner: boolean): ReplicaId | undefined
  /** Milliseconds for which another replica has been silent. It is `Infinity` if that has surely ended. */
  silenceOf(kind: Kind, replica: ReplicaId): number
  /** Yields the runs of a queue in order. */
  queued(kind: Kind, queue: string): AsyncIterable<QueuedRun>
}

export class RunRow {
  readonly kind: Kind
  readonly host: RunHost
  readonly self: Self<unknown>
  readonly now: number

  constructor(kind: Kind, host: RunHost, self: Self<unknown>) {
    this.kind = kind
    this.host = host
    this.self = self
    this.now = self.now
  }

  get run(): Run {
    return asRun(this.self.state)
  }

  get definition(): Definition {
    return this.kind.workflow!
  }

  /** Calls a function of a run or a queue after this commit. */
  send(workflow: string, key: string, name: string, ...args: unknown[]): void {
    Transaction.sendTo(this.self, workflow, key, { name, args, version: 0 })
  }

  /** @throws InvalidArgument or LimitExceeded if an entry's value cannot be stored */
  append(entry: Entry | Uint8Array, what = 'a value'): void {
    const bytes = entry instanceof Uint8Array ? entry : encodeValue(entry, what)
    append(this.run, bytes, (index, entries) => Transaction.setPage(this.self, index, entries))
  }

  /** Makes the run go on, as soon as it has a slot. */
  wake(): void {
    const { run } = this
    if (run.tenant === undefined || this.definition.limits === undefined) return this.drive()
    run.status = 'queued'
    run.checkAt = Infinity
    run.slot = newId()
    const queued: QueuedRun = [this.self.key, run.slot, run.ticket, run.begunAt === undefined]
    this.send(this.kind.name, run.tenant, '$enqueue', queued)
  }

  /** Gives the run to a replica. Without one, it stays `running`, and the next check looks again. */
  drive(prefersOwner = false): void {
    const { run, now } = this
    run.status = 'running'
    run.driver = this.host.chooseDriver(this.kind, this.self.key, run.misfits, prefersOwner)
    run.begunAt ??= now
    run.wokenAt = now
    run.longStep = undefined
    this.checkLater()
  }

  checkLater(): void {
    const { run, now } = this
    const ms = Math.min(MAX_DRIVER_CHECK_MS, Math.max(DRIVER_CHECK_MS, now - run.wokenAt))
    run.checkAt = now + (run.driver === undefined ? DOUBT_CHECK_MS : ms)
  }

  /** Takes the run from its driver, and returns its slot in the same commit. */
  halt(status: RunStatus, checkAt = Infinity): void {
    const { run } = this
    if (run.slot !== undefined) this.send(this.kind.name, run.tenant!, '$release', run.slot)
    run.status = status
    run.slot = undefined
    run.driver = undefined
    run.longStep = undefined
    run.checkAt = checkAt
  }

  /** @param outcome encoded */
  end(status: 'done' | 'failed' | 'cancelled', outcome: Uint8Array, keepMs = this.definition.keepMs): void {
    const { run, now } = this
    const { parent } = run
    this.halt(status, now + keepMs)
    run.endedAt = now
    run.outcome = outcome
    run.wait = undefined
    run.unread.clear()
    if (parent !== undefined)
      this.send(parent.workflow, parent.key, '$childEnded', parent, status, outcome, run.workflows)
  }

  endCancelled({ by, why }: Cancel, keepMs?: number): void {
    this.end('cancelled', encodeValue({ error: new Cancelled(by, why) }, 'a cancel'), keepMs)
  }

  /** Draws the consequences of a transaction's changes. Every function of a run ends with it. */
  settle(): void {
    const { run, now } = this
    if (!hasEnded(run)) for (const nursery of run.nurseries) this.#settleNursery(nursery)
    if (run.status === 'waiting' && isReady(run, run.wait!, now)) this.wake()
    const deadlines = isOpen(run) ? run.nurseries.filter(({ cause }) => !cause).map(({ deadline }) => deadline) : []
    this.setTimer(Math.min(run.checkAt, run.status === 'waiting' ? run.wait!.until : Infinity, ...deadlines))
  }

  /** Has another replica's driver checked soon, because it has news and may be frozen. */
  doubtDriver(): void {
    const { run, host } = this
    if (run.driver === undefined || isSameReplica(run.driver, host.replica)) return
    // Asking begins a probe.
    host.silenceOf(this.kind, run.driver)
    run.checkAt = Math.min(run.checkAt, this.now + DOUBT_CHECK_MS)
  }

  setTimer(at: number): void {
    const { run, self, kind } = this
    if (at === run.timerAt) return
    run.timerAt = at
    if (at === Infinity) self.clearTimer('next')
    else self.setTimer('next', new Date(at), kind.functions.get('$timer')!)
  }

  #settleNursery(nursery: OpenNursery): void {
    if (this.now >= nursery.deadline) nursery.cause ??= 'timeout'
    const cancel = cancelOf(this.run, nursery.scopes, this.kind.name)
    if (cancel === undefined || nursery.isTold === true) return
    nursery.isTold = true
    if (nursery.open > 0) this.send(this.kind.name, this.self.key, '$tell', this.run.id, nursery, 'cancel', cancel, 0)
  }
}

const CAUSES = {
  failure: 'a child has failed',
  timeout: 'its time is over',
  winner: 'a child has won its race',
  body: 'its block has failed, or has left the code',
} as const

/** The cancel of the outermost of these scopes that has one. */
export function cancelOf(run: Run, scopes: readonly string[], workflow: string): Cancel | undefined {
  for (const scope of scopes) {
    if (scope === RUN_SCOPE && run.cancel !== undefined) return run.cancel
    const cause = nurseryOf(run, scope)?.cause
    if (cause !== undefined) return { by: `the nursery '${baseNameOf(scope)}' of ${workflow}`, why: CAUSES[cause] }
  }
  return undefined
}

export function nurseryOf(run: Run, id: string | undefined): OpenNursery | undefined {
  return run.nurseries.find((nursery) => nursery.id === id)
}

/** Whether an operation that waits can go on. */
export function isReady(run: Run, wait: Wait, now: number): boolean {
  const nursery = nurseryOf(run, wait.nursery)
  if (wait.type === 'join') return nursery!.open === 0
  if (now >= wait.until || cancelOf(run, wait.scopes, '') !== undefined) return true
  if (wait.type === 'start') return nursery!.open < nursery!.atOnce
  return wait.type === 'receive' && run.unread.has(baseNameOf(wait.id))
}
