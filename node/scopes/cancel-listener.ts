import type { Cancelled } from '../errors/errors.ts'

/** The scope whose listeners are being notified. */
let notifying: CancelListener | undefined

/**
 * A one-time listener for a scope's cancellation. It is a node of an intrusive linked list, so that a call allocates no
 * closure, set entry or signal to listen.
 *
 * `AbortSignal.any` is avoided because it leaks unless its listeners are removed (nodejs/node#54614).
 */
export abstract class CancelListener {
  #scope: CancelListener | undefined
  #before: CancelListener | undefined
  #after: CancelListener | undefined
  /** The ends of this object's own listener list, if it is a scope. */
  #first: CancelListener | undefined
  #last: CancelListener | undefined

  protected abstract onCancelled(reason: Cancelled): void

  /** Called when a deadline of its scope has become later. */
  protected onDeadlineMoved(): void {}

  protected get isListenedTo(): boolean {
    return this.#first !== undefined
  }

  /** Its own listeners, if it is a scope. */
  protected get inner(): CancelListener[] {
    const all: CancelListener[] = []
    for (let listener = this.#first; listener !== undefined; listener = listener.#after) all.push(listener)
    return all
  }

  /** Calls {@link onDeadlineMoved} of the listeners, also in nested scopes. */
  protected announceDeadline(): void {
    const pending = this.inner
    for (const listener of pending) {
      listener.onDeadlineMoved()
      for (const nested of listener.inner) pending.push(nested)
    }
  }

  /** Stops listening. Safe to call when not linked. */
  unlink(): void {
    const scope = this.#scope
    if (scope === undefined) return
    if (this.#before === undefined) scope.#first = this.#after
    else this.#before.#after = this.#after
    if (this.#after === undefined) scope.#last = this.#before
    else this.#after.#before = this.#before
    this.#scope = undefined
    this.#before = undefined
    this.#after = undefined
  }

  /** Appends a listener, which must not be linked yet. */
  protected adopt(listener: CancelListener): void {
    listener.#scope = this
    listener.#before = this.#last
    if (this.#last === undefined) this.#first = listener
    else this.#last.#after = listener
    this.#last = listener
  }

  /**
   * Notifies listeners depth first, in order of registration. A nested scope hands over its listeners instead of
   * recursing, so deep nesting cannot overflow the stack.
   */
  protected notifyAll(reason: Cancelled): void {
    const outer = setNotifying(this)
    try {
      for (let listener = this.#first; listener !== undefined; listener = this.#first) {
        listener.unlink()
        listener.onCancelled(reason)
      }
    } finally {
      setNotifying(outer)
    }
  }

  /** Moves this scope's listeners to the front of the list that is being notified. */
  protected handOver(): void {
    for (let listener = this.#last; listener !== undefined; listener = this.#last) {
      listener.unlink()
      notifying?.adoptFirst(listener)
    }
  }

  protected adoptFirst(listener: CancelListener): void {
    listener.#scope = this
    listener.#after = this.#first
    if (this.#first === undefined) this.#last = listener
    else this.#first.#before = listener
    this.#first = listener
  }

  protected inform(listener: CancelListener, reason: Cancelled): void {
    listener.onCancelled(reason)
  }

  /** Unlinks all listeners. */
  protected release(): void {
    while (this.#first !== undefined) this.#first.unlink()
  }
}

/** Sets the notifying scope and returns the previous one. */
function setNotifying(scope: CancelListener | undefined): CancelListener | undefined {
  const before = notifying
  notifying = scope
  return before
}

/** A function as a listener. */
export class CancelCallback extends CancelListener {
  readonly #callback: (reason: Cancelled) => void

  constructor(callback: (reason: Cancelled) => void) {
    super()
    this.#callback = callback
  }

  protected override onCancelled(reason: Cancelled): void {
    this.#callback(reason)
  }
}
