// The stored list of the slots that may be on their way to a worker. A dispatcher sends `take` only for a request in this
// list, and cannot change the list once another dispatcher has claimed the row. So the new dispatcher can revoke them all.
// The list also has the requests that are likely to be next, so that most grants need not wait for a write.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { storeTask } from '../../store/retry-log.ts'
import { newId } from '../../transaction/invocation.ts'
import { refOf } from '../format/local-calls.ts'
import { type PendingGrant, type SpentToken, WINDOW_KEY } from '../format/queue-state.ts'
import type { SlotRequest } from '../format/slot-request.ts'
import type { QueueContext } from './queue-context.ts'
import type { Rates } from './rates.ts'
import type { RoundRobin } from './round-robin.ts'
import { TokenLog } from './token-log.ts'

/** The most bytes of granted entries, and also of predicted entries. The row must have room for both. */
const MAX_PART_BYTES = 250_000
const ENTRY_BYTES = 80
const MIN_PREDICTED = 4
const MAX_PREDICTED = 512
/** An entry that is no longer needed leaves the store after this long, because its key must not outlast an erase. */
const TIDY_MS = 250

type GrantedRequest = Pick<SlotRequest, 'key' | 'id' | 'tenant' | 'needsToken'>

export class PendingGrants {
  /** The tenant after which the next dispatcher resumes the round robin. The next write stores it. */
  lastTenant: string | undefined
  /** The id of the last scan for the runs of rivals. The claim or the next write stores it. */
  scan: string | undefined
  readonly #context: QueueContext
  readonly #rates: Rates
  readonly #turns: RoundRobin
  readonly #onDeposed: () => void
  readonly #tokenLog: TokenLog
  readonly #epoch = newId()
  readonly #writes: BackgroundTask
  /** By id. */
  readonly #granted = new Map<string, PendingGrant>()
  #grantedBytes = 0
  /** By id, the functions that send the slots which wait for a write. */
  readonly #unsent = new Map<string, () => void>()
  /** The ids that are surely in the stored list, whether the write in progress succeeds or fails. */
  #stored = new Set<string>()
  #predictedCount = MIN_PREDICTED
  #grantsSinceWrite = 0
  #isWriteScheduled = false
  /** False during the takeover, when a write would drop the previous dispatcher's entries too early. */
  #isOpen = false

  constructor(context: QueueContext, rates: Rates, turns: RoundRobin, onDeposed: () => void) {
    this.#tokenLog = new TokenLog(context)
    this.#context = context
    this.#rates = rates
    this.#turns = turns
    this.#onDeposed = onDeposed
    this.#writes = storeTask(context.scope, "storing a queue's window", ENTITY_POLL_MS, () => this.#write())
  }

  get canAdd(): boolean {
    return this.#isOpen && this.#grantedBytes < MAX_PART_BYTES
  }

  /** Fences out the previous dispatcher, and returns its pending grants and spent tokens. @throws StoreFailed */
  async claim(): Promise<{ grants: readonly PendingGrant[]; tokens: readonly SpentToken[] }> {
    const { calls, kind } = this.#context
    const stored = await calls.callOnce(refOf(kind(), WINDOW_KEY), '$claimWindow', this.#epoch, this.scan)
    this.lastTenant = stored.lastTenant
    return { grants: stored.entries, tokens: await this.#tokenLog.open(stored) }
  }

  /** Allows grants and writes. Call it when each grant of the previous dispatcher is revoked or adopted. */
  open(): void {
    this.#isOpen = true
    this.writeNow()
  }

  /** Lists a grant until {@link delete}, and calls `send` as soon as the grant is in the store. */
  add(request: GrantedRequest, send?: () => void): void {
    const { id } = request
    const entry = this.#entryOf(request)
    this.#granted.set(id, entry)
    this.#grantedBytes += sizeOf(entry)
    this.#grantsSinceWrite += 1
    if (this.#stored.has(id)) send?.()
    else if (send !== undefined) this.#unsent.set(id, send)
    if (!this.#stored.has(id) || this.#grantsSinceWrite >= this.#predictedCount / 2) this.writeNow()
  }

  delete(id: string): void {
    const entry = this.#granted.get(id)
    if (entry !== undefined) this.#grantedBytes -= sizeOf(entry)
    this.#granted.delete(id)
    this.#unsent.delete(id)
    this.writeSoon()
  }

  /** The next write stores the token. So a token is always in the store, either with its grant or in the log. */
  logSpentToken(token: SpentToken): void {
    this.#tokenLog.add(token)
  }

  writeNow(): void {
    if (this.#isOpen) this.#writes.wake()
  }

  writeSoon(): void {
    if (this.#isWriteScheduled || !this.#isOpen) return
    this.#isWriteScheduled = true
    this.#writes.runAfter(TIDY_MS)
  }

  async #write(): Promise<void> {
    const { calls, kind, scope } = this.#context
    if (this.#rates.isLimited) await this.#tokenLog.compareClocks()
    this.#isWriteScheduled = false
    const entries = [...this.#granted.values(), ...this.#predictEntries()]
    const ids = new Set(entries.map(([, id]) => id))
    this.#stored = this.#stored.intersection(ids)
    const { log, page } = this.#tokenLog.advance(this.#rates.periodMs)
    const window = { epoch: this.#epoch, entries, lastTenant: this.lastTenant, scan: this.scan, ...log }
    const isOwn = await calls.call(refOf(kind(), WINDOW_KEY), '$storeWindow', window, page)
    scope.throwIfCancelled()
    if (!isOwn) return this.#onDeposed()
    this.#stored = ids
    this.#sendStored()
  }

  /** A busy queue predicts many requests, so that no slot waits for a write. A quiet queue keeps its row small. */
  *#predictEntries(): Generator<PendingGrant> {
    this.#predictedCount = Math.min(MAX_PREDICTED, MIN_PREDICTED + 4 * this.#grantsSinceWrite)
    this.#grantsSinceWrite = 0
    let bytes = 0
    for (const request of this.#turns.predict(this.#predictedCount)) {
      const entry = this.#entryOf(request)
      bytes += sizeOf(entry)
      if (bytes > MAX_PART_BYTES) return
      yield entry
    }
  }

  #entryOf({ key, id, tenant, needsToken }: GrantedRequest): PendingGrant {
    return this.#rates.isLimited && needsToken ? [key, id, tenant] : [key, id]
  }

  #sendStored(): void {
    for (const [id, send] of this.#unsent) {
      if (!this.#stored.has(id)) continue
      this.#unsent.delete(id)
      send()
    }
  }
}

function sizeOf([key]: PendingGrant): number {
  return ENTRY_BYTES + Buffer.byteLength(key)
}
