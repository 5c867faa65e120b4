/** Runs the tasks of each key one after the other. Its users bound their number. */
export class KeyedQueue {
  /** The end of each key's latest task. */
  readonly #ends = new Map<string, Promise<void>>()

  run<T>(key: string, task: () => Promise<T>): Promise<T> {
    const running = (this.#ends.get(key) ?? Promise.resolve()).then(task)
    const forget = (): void => {
      if (this.#ends.get(key) === ended) this.#ends.delete(key)
    }
    // The caller gets the error. The next task only waits for the end.
    const ended: Promise<void> = running.then(forget, forget)
    this.#ends.set(key, ended)
    return running
  }

  async untilIdle(): Promise<void> {
    while (this.#ends.size > 0) await Promise.all(this.#ends.values())
  }
}
