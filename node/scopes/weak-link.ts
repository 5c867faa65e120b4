import type { Cancelled } from '../errors/errors.ts'
import { CancelListener } from './cancel-listener.ts'

/** The key under which a signal keeps its scope alive. A WeakMap would not shrink again after a burst. */
const SCOPE = Symbol('scope')
const collected = new FinalizationRegistry<WeakLink>((link) => link.unlink())

/**
 * Links the scope of an ended block to the enclosing one, for the listeners and the signal that it still has.
 *
 * The link is weak, or an actor would keep whatever its served calls have abandoned. Work that still runs keeps the scope
 * alive, through its listener, its signal or its async context.
 */
export class WeakLink extends CancelListener {
  readonly #scope: WeakRef<CancelListener>

  constructor(scope: CancelListener, signal: AbortSignal | undefined) {
    super()
    this.#scope = new WeakRef(scope)
    if (signal !== undefined) Object.defineProperty(signal, SCOPE, { value: scope })
    collected.register(scope, this)
  }

  get scope(): CancelListener | undefined {
    return this.#scope.deref()
  }

  protected override get inner(): CancelListener[] {
    const { scope } = this
    return scope === undefined ? [] : [scope]
  }

  protected override onCancelled(reason: Cancelled): void {
    const { scope } = this
    if (scope !== undefined) this.inform(scope, reason)
  }
}
