import { pause } from '../../../node/async/wait-at-most.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { Kind } from '../../kind/kind.ts'
import { ENTITY_POLL_MS, isAnswer } from '../../kind/protocol.ts'
import { actorPauseMs } from '../../routing/retry-policy.ts'
import { pathOf } from '../../store/format.ts'
import type { StoreClock } from '../../store/store-clock.ts'
import { type Store, StoreFailed } from '../../store/store.ts'
import { Loads } from '../../transaction/batches.ts'
import type { Receipt } from '../../transaction/call.ts'
import type { Calls } from '../../transaction/calls.ts'
import { newId } from '../../transaction/invocation.ts'
import type { LoadTimer } from './journal.ts'
import type { ArgumentsOf, MessageName, ResultOf } from './messages.ts'
import { isRun, newRun, type Run } from './run.ts'

export interface RunRef {
  readonly kind: Kind
  readonly key: string
  readonly path: string
}

export function refOf(kind: Kind, key: string): RunRef {
  return { kind, key, path: pathOf(kind.name, key) }
}

/** Names a run in the log. */
export function describeRun({ kind, key }: Pick<RunRef, 'kind' | 'key'>): string {
  return `the run ${JSON.stringify(key)} of ${kind.name}`
}

/** Decodes a stored row. One that is missing, or belongs to an entity, counts as a run that has not started. */
export function decodeRun(state: Uint8Array | undefined): Run {
  const decoded = state && decode(state)
  return isRun(decoded) ? decoded : newRun()
}

/** A replica's own calls and loads for runs. Most need no receipts, because a fence or the row's status shows a repeat. */
export class LocalCalls {
  readonly #actor: CancelScope
  /** Outlives the actor's cancel, so that a stopping actor still commits a finished step. */
  readonly #lasting: CancelScope
  readonly #calls: Calls
  readonly #clock: StoreClock
  /** Batched apart from the loads of calls, so that no call waits for a long journal. */
  readonly #loads: Loads

  constructor(actor: CancelScope, calls: Calls, store: Store, clock: StoreClock) {
    this.#clock = clock
    this.#actor = actor
    this.#lasting = CancelScope.beside(actor)
    this.#calls = calls
    this.#loads = new Loads(store)
  }

  readonly loadTimer: LoadTimer = async (timer) => await this.#loads.loadTimer(timer)

  /** @throws StoreFailed */
  async load(path: string): Promise<Run> {
    return decodeRun((await this.#loads.load({ path })).state)
  }

  /** Repeats a call through any outage of the store, until the actor stops. @throws what the function throws, or Cancelled */
  call<Name extends MessageName>(ref: RunRef, name: Name, ...args: ArgumentsOf<Name>): Promise<ResultOf<Name>> {
    return this.retrying(this.#actor, () => this.callOnce(ref, name, ...args))
  }

  /** Runs a message's handler on this replica, and commits. Of the calls with one `receipt`, only the first runs. @throws StoreFailed, or what the function throws */
  async callOnce<Name extends MessageName>(
    { kind, key, path, receipt }: RunRef & { readonly receipt?: Receipt },
    name: Name,
    ...args: ArgumentsOf<Name>
  ): Promise<ResultOf<Name>> {
    const receipts = receipt && { receipt: { ...receipt, id: newId() }, idReceipt: receipt }
    const call = { kind, key, path, name, args, callId: '', rerunsUntil: 0, chain: [], ...receipts }
    for (let refusals = 0; ; refusals++) {
      // After a jump of the clock, the commit's timers and sends would get a wrong time.
      if (this.#clock.isInDoubt) await this.#clock.settle()
      const reply = await this.#lasting.run(() => this.#calls.serve(call))
      if (isAnswer(reply)) return reply[0] as ResultOf<Name>
      if (reply.code !== 'STALE') throw new StoreFailed(reply.message)
      if (refusals > 0) await pause(actorPauseMs(refusals), { timer: startRealTimer, scopes: [this.#actor] })
    }
  }

  /** Repeats work while the store fails, which StoreHealth reports. */
  async retrying<T>(scope: CancelScope, work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof StoreFailed)) throw error
        await pause(ENTITY_POLL_MS / 2, { timer: startRealTimer, scopes: [scope] })
      }
    }
  }
}
