// Applies requests to their runs, those of one run in order.
import { areaLog } from '../../../node/actor/log.ts'
import { pause } from '../../../node/async/wait-at-most.ts'
import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import { kinds } from '../../kind/kind.ts'
import { isAnswer } from '../../kind/protocol.ts'
import { packOrder } from '../../kind/start-order.ts'
import { actorPauseMs } from '../../routing/retry-policy.ts'
import { splitPath } from '../../store/format.ts'
import type { StoredInbox } from '../../store/inbox.ts'
import type { StoreClock } from '../../store/store-clock.ts'
import { type StoredTimer, StoreFailed } from '../../store/store.ts'
import type { Calls } from '../../transaction/calls.ts'
import { describeRun, type RunRef } from '../format/local-calls.ts'
import type { RunHost } from '../row/workflow-row.ts'
import { readRequest, ticketOf } from '../format/read-request.ts'

export interface Delivery {
  readonly request: StoredTimer
  /** The ticket of its workflow's request before it, which a queue then takes first. */
  readonly after?: number | undefined
}

export interface DeliveryOptions {
  readonly scope: CancelScope
  readonly stored: StoredInbox
  readonly calls: Calls
  readonly clock: StoreClock
  readonly host: Pick<RunHost, 'queueOf'>
}

export class Deliveries {
  readonly #options: DeliveryOptions
  /** The latest delivery to each run, by path. The run's next delivery waits for it. */
  readonly #running = new Map<string, Promise<void>>()

  constructor(options: DeliveryOptions) {
    this.#options = options
  }

  isBusy(path: string): boolean {
    return this.#running.has(path)
  }

  /** Applies the oldest requests of one run, and skips those that are gone. After a failure, the rest stay stored. */
  async deliver(path: string, deliveries: readonly Delivery[]): Promise<void> {
    const { kind, key } = splitPath(path)
    const ref = { kind: kinds.get(kind)!, key, path }
    const earlier = this.#running.get(path)
    const running = this.#options.scope.runInStartContext(async () => {
      await earlier
      for (const delivery of deliveries) await this.#applyOrDrop(ref, delivery)
    })
    this.#running.set(path, running)
    try {
      await running
    } finally {
      if (this.#running.get(path) === running) this.#running.delete(path)
    }
  }

  /** Drops a request that its run refuses, because it would block later requests, such as a cancel. */
  async #applyOrDrop(ref: RunRef, delivery: Delivery): Promise<void> {
    try {
      await this.#apply(ref, delivery)
    } catch (error) {
      if (!(error instanceof InvalidArgument || error instanceof LimitExceeded)) throw error
      areaLog('store').error(`a transaction's request to ${describeRun(ref)} is dropped, because ${error.message}`)
      await this.#options.stored.drop(delivery.request)
      // The next start would otherwise wait for it.
      this.#options.host
        .queueOf(ref.kind)
        .report(['passed', packOrder({ at: ticketOf(delivery.request), previous: delivery.after })])
    }
  }

  async #apply(ref: RunRef, { request, after }: Delivery): Promise<void> {
    const { scope, calls, clock } = this.#options
    const args = [await readRequest(ref.kind, request), packOrder({ at: ticketOf(request), previous: after })]
    const call = { ...ref, name: '$request', args, callId: '', rerunsUntil: 0, chain: [], timer: request }
    for (let refusals = 0; ; refusals++) {
      if (clock.isInDoubt) await clock.settle()
      const reply = await calls.serve(call)
      if (isAnswer(reply)) return
      if (reply.code !== 'STALE') throw new StoreFailed(reply.message, { isTransient: reply.code === 'UNAVAILABLE' })
      if ((await calls.loads.loadTimer(request)) === undefined) return
      if (refusals > 0) await pause(actorPauseMs(refusals), { timer: startRealTimer, scopes: [scope] })
    }
  }
}
