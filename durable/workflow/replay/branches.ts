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
  readonly #onOtherScope: () => void

  /** @param onOtherScope called if the code has opened a scope of its own, as with `failAfter` */
  constructor(onOtherScope: () => void) {
    this.#onOtherScope = onOtherScope
  }

  /** The surroundings of the calling code, or undefined after the function has ended. */
  current(): Surroundings | undefined {
    const own = this.#open.get(currentScope())
    if (own !== undefined) return own
    const lineage = currentScope().lineage()
    const nearest = lineage.find((scope) => this.#open.has(scope))
    // A library's own queue or emitter has lost the async context.
    if (nearest === undefined) return [...this.#open.values()].at(-1)
    if (!(lineage[0] instanceof BranchScope)) this.#onOtherScope()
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
