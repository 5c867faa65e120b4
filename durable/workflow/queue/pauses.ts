// The stored pauses of a workflow. Each replica keeps a copy, so that a run stops before its next step.
import { areaLog } from '../../../node/actor/log.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { InvalidArgument, showActor } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { Member } from '../../../patterns/service/member.ts'
import type { Receipt } from '../../transaction/call.ts'
import { refOf } from '../format/local-calls.ts'
import { tenantKey } from '../format/placement.ts'
import { PAUSES_KEY, type QueueState, type StoredPauses } from '../format/queue-state.ts'
import type { QueueContext } from './queue-context.ts'

/** How long a pause waits for each replica to confirm it. A silent replica finds the pause in the store. @limit Internal */
const CONFIRM_PAUSE_MS = 3_000

const NO_PAUSES: StoredPauses = { isAll: false, tenants: [] }

export class Pauses {
  /** The pauses as last read. Before the first read, every tenant counts as paused. */
  stored: StoredPauses | undefined
  readonly #context: QueueContext
  readonly #onChange: () => void
  #tenantKeys = new Set<string>()
  /** The sequence numbers of the newest read that has begun, and of the newest read whose result was used. */
  #begunRead = 0
  #usedRead = 0

  constructor(context: QueueContext, onChange: () => void) {
    this.#context = context
    this.#onChange = onChange
  }

  /** Whether a tenant or the whole workflow is paused. @param tenant the tenant's key */
  has(tenant = ''): boolean {
    return this.stored === undefined || this.stored.isAll || this.#tenantKeys.has(tenant)
  }

  /** @throws StoreFailed */
  async read(): Promise<void> {
    const { calls, kind } = this.#context
    this.#begunRead += 1
    const read = this.#begunRead
    const { pauses = NO_PAUSES }: QueueState = await calls.load(refOf(kind(), PAUSES_KEY).path)
    // A slow read from before a pause must not undo it.
    if (read < this.#usedRead) return
    this.#usedRead = read
    if (JSON.stringify(pauses) === JSON.stringify(this.stored)) return
    this.stored = pauses
    this.#tenantKeys = new Set(pauses.tenants.map(tenantKey))
    this.#onChange()
  }

  /** Pauses a tenant, or the whole workflow. @throws InvalidArgument, LimitExceeded, StoreFailed */
  async pause(tenant: string | undefined, receipt: Receipt): Promise<void> {
    const { name, workflow } = this.#context.kind()
    if (tenant !== undefined && workflow!.limits?.by === undefined)
      throw new InvalidArgument(`'${name}' has no tenants: pause all of it, or give it limits.by`)
    await this.#change('$pause', tenant, receipt)
  }

  /** Ends a tenant's pause, or all pauses. @throws InvalidArgument, StoreFailed */
  async resume(tenant: string | undefined, receipt: Receipt): Promise<void> {
    await this.#change('$resume', tenant, receipt)
  }

  async #change(message: '$pause' | '$resume', tenant: string | undefined, receipt: Receipt): Promise<void> {
    const { calls, kind, peers } = this.#context
    // The receipt keeps an attempt that has hung at another replica from undoing a later change.
    await calls.callOnce({ ...refOf(kind(), PAUSES_KEY), receipt }, message, tenant)
    await this.read()
    for (const replica of await this.#tell(peers.members))
      areaLog('store').warn(
        `${nameOf(replica)} has not confirmed the pauses of ${kind().name}, and may follow them late`,
      )
  }

  /** Asks replicas to read the pauses. Returns those that have not confirmed in time. */
  async #tell(replicas: readonly Member[]): Promise<Member[]> {
    const { peers, scope } = this.#context
    const unconfirmed = new Set(replicas.filter((replica) => !peers.isSelf(replica)))
    const tell = async (replica: Member): Promise<void> => {
      await peers.send(replica, [['pauses']])
      unconfirmed.delete(replica)
    }
    // A request is never cancelled, because an unanswered cancel would get a replica killed that is only busy.
    const told = CancelScope.beside(scope).run(() => Promise.allSettled([...unconfirmed].map(tell)))
    await waitAtMost(CONFIRM_PAUSE_MS, told, { scopes: [scope] })
    return [...unconfirmed]
  }
}

function nameOf({ record }: Member): string {
  return showActor({ name: record.name, id: record.peerId })
}
