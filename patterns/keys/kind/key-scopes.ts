// The scopes in which a key's code runs. Calls that are made there find them.
import { type CallRef, CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'

/** One call, stream or `open` of a key. Its parent is the key's life, so whatever it leaves behind ends with the key. */
export class KeyTask extends CancelScope {
  /** The key's path, for as long as this holds up the key's other calls. */
  holds: string | undefined
  /** The paths of the keys that it is calling. */
  waits: string[] | undefined
  readonly #request: CancelScope | undefined

  /** @param request the scope of the incoming call */
  constructor(life: CancelScope, request?: CancelScope) {
    super(life)
    this.#request = request
    if (request !== undefined) this.deadline = request.deadline
  }

  override get call(): CallRef | undefined {
    return this.#request?.call
  }

  /** Lets the caller's cancel reach it, until the returned function is called. */
  followRequest(): (() => void) | undefined {
    return this.#request?.onCancel((reason) => this.cancel(reason))
  }
}

/** The scope of a key's `close`. */
export class KeyClosing extends CancelScope {}

/** The key's code that is running, if any. */
export function currentKeyScope(): KeyTask | KeyClosing | undefined {
  return currentScope()
    .lineage()
    .find((scope) => scope instanceof KeyTask || scope instanceof KeyClosing)
}
