/** What a {@link TaskQueue} needs of a task. */
interface Queued<Task extends Queued<Task>> {
  readonly priority: number
  queue: TaskQueue<Task> | undefined
  /** Its neighbours among the tasks of the same priority. */
  previous: Task | undefined
  next: Task | undefined
}

/** The tasks of one priority, as a linked list. */
interface Level<Task> {
  readonly priority: number
  first: Task | undefined
  last: Task | undefined
  heapIndex: number
}

/** A priority queue that is FIFO within a priority. Adding or removing any task takes O(log priorities) time. */
export class TaskQueue<Task extends Queued<Task>> {
  size = 0
  /** The levels that have tasks, by priority. */
  readonly #levels = new Map<number, Level<Task>>()
  /** The same levels as a binary max-heap. Each task may have a priority of its own, such as a negated deadline. */
  readonly #heap: Level<Task>[] = []

  get first(): Task | undefined {
    return this.#heap[0]?.first
  }

  /** Adds a task after the others of its priority. */
  push(task: Task): void {
    const level = this.#levelOf(task)
    this.#join(level, level.last, task)
    this.#join(level, task, undefined)
    task.queue = this
    this.size++
  }

  /** Adds a task before the others of its priority. */
  unshift(task: Task): void {
    const level = this.#levelOf(task)
    this.#join(level, task, level.first)
    this.#join(level, undefined, task)
    task.queue = this
    this.size++
  }

  remove(task: Task): void {
    const level = this.#levelOf(task)
    this.#join(level, task.previous, task.next)
    task.queue = undefined
    task.previous = undefined
    task.next = undefined
    this.size--
    if (level.first === undefined) this.#removeLevel(level)
  }

  #join(level: Level<Task>, left: Task | undefined, right: Task | undefined): void {
    if (left === undefined) level.first = right
    else left.next = right
    if (right === undefined) level.last = left
    else right.previous = left
  }

  #levelOf({ priority }: Task): Level<Task> {
    return this.#levels.getOrInsertComputed(priority, () => this.#addLevel(priority))
  }

  #addLevel(priority: number): Level<Task> {
    const level = { priority, first: undefined, last: undefined, heapIndex: this.#heap.length }
    this.#heap.push(level)
    this.#siftUp(level)
    return level
  }

  #removeLevel(level: Level<Task>): void {
    this.#levels.delete(level.priority)
    const last = this.#heap.pop()!
    if (last === level) return
    this.#place(last, level.heapIndex)
    this.#siftUp(last)
    this.#siftDown(last)
  }

  #siftUp(level: Level<Task>): void {
    while (level.heapIndex > 0) {
      const parent = this.#heap[Math.floor((level.heapIndex - 1) / 2)]!
      if (parent.priority > level.priority) return
      this.#swap(level, parent)
    }
  }

  #siftDown(level: Level<Task>): void {
    for (;;) {
      const left = this.#heap[2 * level.heapIndex + 1]
      if (left === undefined) return
      const right = this.#heap[left.heapIndex + 1] ?? left
      const child = right.priority > left.priority ? right : left
      if (child.priority < level.priority) return
      this.#swap(level, child)
    }
  }

  #swap(a: Level<Task>, b: Level<Task>): void {
    const { heapIndex } = a
    this.#place(a, b.heapIndex)
    this.#place(b, heapIndex)
  }

  #place(level: Level<Task>, heapIndex: number): void {
    this.#heap[heapIndex] = level
    level.heapIndex = heapIndex
  }
}
