import type { Cancelled } from '../errors/errors.ts'
import { CancelListener } from './cancel-listener.ts'

/** The key under which a signal keeps its controller alive. A WeakMap would not shrink again after a burst. */
const CONTROLLER = Symbol('controller')
const collected = new FinalizationRegistry<SignalLink>((link) => link.unlink())

/**
 * Aborts the signal of an ended block when the enclosing block is cancelled.
 *
 * The link is weak, or an actor would keep the signal of every call that it has served. A server or a timer that the
 * block has begun keeps the signal alive, through its async context.
 */
export class SignalLink extends CancelListener {
  readonly #controller: WeakRef<AbortController>

  constructor(controller: AbortController) {
    super()
    this.#controller = new WeakRef(controller)
    Object.defineProperty(controller.signal, CONTROLLER, { value: controller })
    collected.register(controller, this)
  }

  protected override onCancelled(reason: Cancelled): void {
    this.#controller.deref()?.abort(reason)
  }
}
