import type { Kind } from '../../kind/kind.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import type { ReplicaId } from '../../routing/replica-id.ts'
import { pathOf, TIMER_PREFIX } from '../../store/format.ts'
import type { Transaction } from '../../transaction/transaction.ts'
import type { LoadTimer } from '../format/journal.ts'
import type { ArgumentsOf, MessageName } from '../format/messages.ts'
import type { Assignment } from '../format/operation-types.ts'
import type { TokenGrant } from '../format/slot-request.ts'
import type { Report } from '../queue/hints.ts'
import { asRun, type Run } from '../format/run.ts'

/** What a transaction needs of its workflow's queue. queue/worker.ts explains the methods. */
interface RowQueue {
  report(report: Report): void
  readonly worker: {
    admit(path: string): boolean
    onSlotTaken(path: string, id: string, grant: TokenGrant): void
    reportRelease(path: string, id: string, run: Run): void
  }
}

/** What a transaction needs of the replica that runs it. */
export interface RunHost {
  readonly replica: ReplicaId
  readonly loadTimer: LoadTimer
  readonly calls: { load(path: string): Promise<Run> }
  /** Whether applications' transactions have made requests to a run that are not applied yet. Only PostgreSQL has those. */
  readonly hasRequests: ((path: string) => Promise<boolean>) | undefined
  /** The replica that should drive a run, if any can. It prefers this one, unless that is stopping or `prefersOwner` is set. */
  chooseDriver(kind: Kind, key: string, run: Run, prefersOwner: boolean): ReplicaId | undefined
  /** Milliseconds for which a replica seems to have been silent, or `Infinity` if it seems to have ended. */
  silenceOf(kind: Kind, replica: ReplicaId): number
  /** Asks the store whether a run's driver is lost, and if so takes the run over in a later transaction. */
  takeOverIfLost(kind: Kind, key: string, assignment: Assignment): void
  /** Whether a run's function is at work in this replica. */
  isActive(path: string): boolean
  queueOf(kind: Kind): RowQueue
}

/** One transaction on a row of a workflow, which is a run or a queue. Either can send messages, and has one timer. */
export abstract class WorkflowRow {
  readonly kind: Kind
  readonly host: RunHost
  readonly self: Transaction
  readonly now: number

  constructor(kind: Kind, host: RunHost, self: Transaction) {
    this.kind = kind
    this.host = host
    this.self = self
    this.now = self.now
  }

  get definition(): Definition {
    return this.kind.workflow!
  }

  get path(): string {
    return pathOf(this.kind.name, this.self.key)
  }

  get queue(): RowQueue {
    return this.host.queueOf(this.kind)
  }

  /** Brings the row into a consistent state. It runs after each message's handler. */
  abstract settle(): void

  /** Calls back when this transaction's changes are durable. */
  afterCommit(callback: () => void): void {
    this.self.afterCommit(callback)
  }

  /** @param name the stored name of a page, or of a call's record */
  deletePage(name: string): void {
    this.self.clearTimer(name.slice(TIMER_PREFIX.length))
  }

  /** Calls a function of a run or a queue after this commit. */
  send<Name extends MessageName>(workflow: string, key: string, name: Name, ...args: ArgumentsOf<Name>): void {
    this.self.sendTo(workflow, key, { name, args, version: 0 })
  }

  /** Sets the row's timer, unless it has that time already. `Infinity` clears it. */
  setTimer(at: number): void {
    const { self, kind } = this
    if (at === this.#state.timerAt) return
    this.#state.timerAt = at
    if (at === Infinity) self.clearTimer('next')
    else self.setTimer('next', new Date(at), kind.functions.get('$timer')!)
  }

  /** Records that the timer has fired and is gone, so that the next timer is set even if it has the same time. */
  forgetFiredTimer(): void {
    this.#state.timerAt = Infinity
  }

  get #state(): Pick<Run, 'timerAt'> {
    return asRun(this.self.state)
  }
}
