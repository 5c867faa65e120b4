import type { Cancelled } from '../../node/errors/errors.ts'
import { toSentCancel } from '../../node/errors/why-code.ts'
import { warnOfSlowness } from '../../node/actor/log.ts'
import { runningTime, startRealTimer } from '../../node/scopes/clock.ts'
import type { Carrier, Shutdown } from './carrier.ts'
import { finishMsOf } from './orderly-end.ts'
import { type StepName, whyCancelled } from '../events/report.ts'
import { HoldableTimer, isHeld } from '../../node/scopes/holds.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'

/**
 * Stops a local child in steps: cancel, SIGTERM after the grace period, and SIGKILL after another quarter of it. The
 * quarter counts from when SIGTERM was actually sent.
 */
export class ShutdownEscalation implements Shutdown {
  readonly #name: string
  readonly #carrier: Carrier
  readonly #onStep: (step: StepName, why: string) => void
  #graceMs: number
  /** The grace period begins no earlier than this, by `runningTime()`. */
  #extendedUntil = 0
  #timer: HoldableTimer | undefined
  #phase: 'no' | 'grace' | 'force' = 'no'

  constructor(name: string, carrier: Carrier, graceMs: number, onStep: (step: StepName, why: string) => void) {
    this.#name = name
    this.#carrier = carrier
    this.#graceMs = graceMs
    this.#onStep = onStep
  }

  end(reason: Cancelled, isUp: boolean, cause?: string): void {
    const finishMs = finishMsOf(reason)
    if (!isUp || this.#graceMs + finishMs === 0) {
      // A child that is stopped in a debugger is killed when it continues.
      const kill = (): void => this.kill(whyCancelled(reason))
      if (isHeld(this.#carrier)) this.#timer = new HoldableTimer(this.#carrier, 0, kill, startRealTimer)
      else kill()
      return
    }
    this.#onStep('cancel', whyCancelled(reason))
    this.#carrier.send({ type: 'cancel', ...toSentCancel(reason), cause, finishMs })
    this.#extendedUntil = runningTime() + finishMs
    this.#restart()
    this.startGracePeriod()
  }

  startGracePeriod(): void {
    if (this.#carrier.gone || this.#phase !== 'no') return
    this.#phase = 'grace'
    const extraMs = Math.max(0, this.#extendedUntil - runningTime())
    this.#signalAfter(Math.min(MAX_TIMEOUT_MS, Math.round(this.#graceMs + extraMs)))
  }

  extendGracePeriod(extraMs: number): void {
    this.#extendedUntil = Math.max(this.#extendedUntil, runningTime() + extraMs)
    this.#restart()
  }

  #signalAfter(graceMs: number): void {
    this.#stepAfter(graceMs, 'SIGTERM', `it has not ended within ${graceMs} ms`, () => {
      this.#phase = 'force'
      const quarterMs = Math.ceil(this.#graceMs / 4)
      this.#stepAfter(quarterMs, 'SIGKILL', `it has not ended within ${quarterMs} ms of SIGTERM`)
    })
  }

  kill(why: string): void {
    this.#force('SIGKILL', why)
  }

  shortenGracePeriod(graceMs: number): void {
    if (graceMs >= this.#graceMs) return
    this.#graceMs = graceMs
    this.#extendedUntil = 0
    this.#restart()
  }

  #restart(): void {
    if (this.#phase !== 'grace') return
    this.#timer?.stop()
    this.#phase = 'no'
    this.startGracePeriod()
  }

  stop(): void {
    this.#timer?.stop()
  }

  #stepAfter(ms: number, signal: 'SIGTERM' | 'SIGKILL', why: string, next?: () => void): void {
    const step = (): void => {
      if (this.#carrier.gone) return
      warnOfSlowness('nursery', `${this.#name}: ${why}: ${signal}`)
      this.#force(signal, why)
      next?.()
    }
    // setImmediate lets a parent whose event loop was blocked see pending exits before it sends a signal.
    this.#timer = new HoldableTimer(this.#carrier, ms, () => void setImmediate(step), startRealTimer)
  }

  #force(signal: 'SIGTERM' | 'SIGKILL', why: string): void {
    if (this.#carrier.kill(signal)) this.#onStep(signal, why)
  }
}
