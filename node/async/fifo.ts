/** A FIFO queue with constant-time removal from any position. */
export class Fifo<T extends object> {
  readonly #members = new Set<T>()
  /** Reused, because a new iterator would rescan the set's deleted entries. */
  #next: Iterator<T> | undefined

  get size(): number {
    return this.#members.size
  }

  push(member: T): void {
    this.#members.add(member)
  }

  remove(member: T): void {
    this.#members.delete(member)
    if (this.#members.size === 0) this.#next = undefined
  }

  /** Iterates from oldest to newest. */
  members(): Iterable<T> {
    return this.#members
  }

  shift(): T | undefined {
    if (this.#members.size === 0) return undefined
    this.#next ??= this.#members.values()
    const { value, done } = this.#next.next()
    if (done) return undefined
    this.remove(value)
    return value
  }

  /** Removes and returns all members. */
  clear(): T[] {
    const all = [...this.#members]
    this.#members.clear()
    this.#next = undefined
    return all
  }
}
