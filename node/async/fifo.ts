/** A FIFO queue with constant-time removal from any position. */
export class Fifo<T extends object> {
  /** An empty queue has no set, because each open stream has several queues. */
  #members: Set<T> | undefined
  /** Reused, because a new iterator would rescan the set's deleted entries. */
  #next: Iterator<T> | undefined

  get size(): number {
    return this.#members?.size ?? 0
  }

  push(member: T): void {
    this.#members ??= new Set()
    this.#members.add(member)
  }

  remove(member: T): void {
    this.#members?.delete(member)
    if (this.size > 0) return
    this.#members = undefined
    this.#next = undefined
  }

  /** Iterates from oldest to newest. */
  members(): Iterable<T> {
    return this.#members ?? []
  }

  shift(): T | undefined {
    this.#next ??= this.#members?.values()
    const oldest: T | undefined = this.#next?.next().value
    if (oldest !== undefined) this.remove(oldest)
    return oldest
  }

  /** Removes and returns all members. */
  clear(): T[] {
    const all = [...this.members()]
    this.#members?.clear()
    this.#members = undefined
    this.#next = undefined
    return all
  }
}
