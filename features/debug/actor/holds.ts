import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import * as v from '../../../node/input/shapes.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { type RenewedHold, renewHold } from '../hold-sender.ts'
import { HOLD_REPORT_MS, MAX_HOLDS } from '../limits.ts'
import type { HoldOrder, HoldReport, HoldRound } from '../protocol.ts'
import { type CallSites, StopHold } from './stop-hold.ts'

/** All holds of one actor, for its own stops and those of others. */
export class Holds {
  readonly #runtime: ActorRuntime
  readonly #callSites: CallSites
  readonly #byStop = new Map<string, StopHold>()
  #paused: readonly StopHold[] = []

  constructor(runtime: ActorRuntime, callSites: CallSites) {
    this.#runtime = runtime
    this.#callSites = callSites
    const unlisten = runtime.network.onDisconnect((peer) => {
      for (const hold of this.#byStop.values()) if (hold.actor === peer) void hold.release()
    })
    runtime.atEnd(() => {
      unlisten()
      for (const hold of this.#byStop.values()) hold.close()
    })
  }

  isPaused(peer: string): boolean {
    return this.#paused.some(({ actor }) => actor === peer)
  }

  /** Holds a new call to a paused actor. */
  onCall(peer: string, scope: CancelScope, call: object): void {
    for (const hold of this.#paused) if (hold.actor === peer) void hold.holdWork([{ scope, call }])
  }

  /** Holds everything that waits for a task of this actor. */
  holdTask(scope: CancelScope): RenewedHold {
    return renewHold(
      this.#runtime.self.id,
      async (round) => await this.#renew(round).holdWork([{ scope }]),
      async (round) => await this.#renew(round).release(),
    )
  }

  /** Serves the built-in `debugHold`. */
  async receive(round: unknown, order: unknown): Promise<HoldReport> {
    if (!isRound(round) || !isOrder(order)) throw new InvalidArgument('the hold request is malformed')
    if (this.#byStop.size >= MAX_HOLDS && !this.#byStop.has(round.stop))
      throw new LimitExceeded('MAX_HOLDS', `${MAX_HOLDS} stops hold timers of this actor`)
    return await this.#renew(round).apply(order)
  }

  #renew(round: HoldRound): StopHold {
    const hold = this.#byStop.getOrInsertComputed(
      round.stop,
      () =>
        new StopHold(this.#runtime, round, {
          callSites: this.#callSites,
          onClose: () => void this.#byStop.delete(round.stop),
          onPauseChange: () => {
            this.#paused = [...this.#byStop.values()].filter(({ isPause }) => isPause)
            this.#runtime.discovery.setPaused(this.#paused.map(({ actor }) => actor))
          },
        }),
    )
    hold.renew(round)
    return hold
  }
}

const id = v.text(0, 128)
const roundShape = v.object({ stop: id, actor: id, round: v.integer(), waitMs: v.between(0, HOLD_REPORT_MS) })
const orderShape = v.variant('type', [
  v.object({ type: v.oneOf('calls'), callee: id, ids: v.list(v.unchecked()) }),
  v.object({ type: v.oneOf('release') }),
  v.object({ type: v.oneOf('child'), child: id }),
  v.object({ type: v.oneOf('paused'), via: id }),
])

function isRound(value: unknown): value is HoldRound {
  return v.fits(roundShape, value)
}

function isOrder(value: unknown): value is HoldOrder {
  return v.fits(orderShape, value)
}
