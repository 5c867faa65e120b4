import { GreenroomError } from '../errors/errors.ts'
import { type CancelScope, inherited, OWNER, type ScopeOwner } from './cancel-scope.ts'

/** The test meshes that are open in this process. */
export const openTestMeshes: Set<object> = new Set()

/**
 * Holds one value per actor. Normally that is one per process. In tests, where actors share a process, the current
 * scope selects the value.
 */
export class PerActor<T> {
  #ofProcess: T | undefined
  readonly #ofOwners = new WeakMap<ScopeOwner, T>()

  /** The current actor's value. */
  get current(): T | undefined {
    return this.of()
  }

  /** The current actor's value. @throws GreenroomError `NO_ACTOR` if there is none */
  require(): T {
    const { current } = this
    if (current !== undefined) return current
    throw new GreenroomError(
      'NO_ACTOR',
      openTestMeshes.size > 0
        ? 'no actor is running here: in a test mesh, call it inside mesh.act(), as in await mesh.act(() => …)'
        : 'no actor is running in this process: call it inside run() or after joinMesh(). In a file that an actor imports, call it in a function, such as setup or the --main of a deployment',
    )
  }

  /** The value of the actor that owns a scope, by default the current one. */
  of(scope?: CancelScope): T | undefined {
    const owner = inherited(OWNER, scope)
    return owner === undefined ? this.#ofProcess : this.#ofOwners.get(owner)
  }

  /** Sets the value of the actor that owns a scope. Returns a function that unsets it, unless it was replaced. */
  set(value: T, scope: CancelScope): () => void {
    const owner = inherited(OWNER, scope)
    if (owner === undefined) this.#ofProcess = value
    else this.#ofOwners.set(owner, value)
    return () => {
      if (this.of(scope) !== value) return
      if (owner === undefined) this.#ofProcess = undefined
      else this.#ofOwners.delete(owner)
    }
  }
}
