// Knows which nurseries and shields are around the calling code. Branches of a `Promise.all` each have their own shields.
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'

export interface Surroundings {
  /** The open nurseries. */
  readonly nurseries: readonly string[]
  /** The scopes since the innermost shield, whose cancels reach an operation. */
  readonly scopes: readonly string[]
}

export class Branches {
  /** The surroundings of each open body, by its scope. The innermost comes last. */
  readonly #open = new Map<CancelScope, Surroundings>()
  readonly #onOtherScope: (isIgnored: boolean) => void

  /** @param onOtherScope called if the code has opened a scope of its own. `isIgnored` is set for a deadline or a shield. */
  constructor(onOtherScope: (isIgnored: boolean) => void) {
    this.#onOtherScope = onOtherScope
  }

  /** The surroundings of the calling code, or undefined after the function has ended. */
  current(): Surroundings | undefined {
    const scope = currentScope()
    const own = this.#open.get(scope)
    if (own !== undefined) return own
    const nearest = scope.lineage().find((one) => this.#open.has(one))
    // A library's own queue or emitter has lost the async context.
    if (nearest === undefined) return [...this.#open.values()].at(-1)
    if (!(scope instanceof BranchScope))
      this.#onOtherScope(scope.deadline < nearest.deadline || scope.top !== nearest.top)
    return this.#open.get(nearest)
  }

  async run<T>(surroundings: Surroundings, body: () => T): Promise<Awaited<T>> {
    const scope = new BranchScope(currentScope())
    this.#open.set(scope, surroundings)
    try {
      return await scope.run(body)
    } finally {
      this.#open.delete(scope)
      scope.close()
    }
  }
}

class BranchScope extends CancelScope {}
