import type { Cancelled } from '../errors/errors.ts'
import { CancelListener } from './cancel-listener.ts'

const collected = new FinalizationRegistry<WeakLink>((link) => link.unlink())

/**
 * Links the scope of an ended block to the enclosing one, for the listeners that it still has.
 *
 * The link is weak, or an actor would keep whatever its served calls have abandoned. Work that still runs keeps the scope
 * alive, through its listener or its async context.
 */
export class WeakLink extends CancelListener {
  readonly #scope: WeakRef<CancelListener>

  constructor(scope: CancelListener) {
    super()
    this.#scope = new WeakRef(scope)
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
