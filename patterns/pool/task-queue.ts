import type { PoolTask } from './pool-task.ts'

/** A linked list of tasks, which can add at both ends and remove anywhere in constant time. */
export class TaskQueue {
  size = 0
  first: PoolTask | undefined
  #last: PoolTask | undefined

  push(task: PoolTask): void {
    this.#join(this.#last, task)
    this.#join(task, undefined)
    task.queue = this
    this.size++
  }

  unshift(task: PoolTask): void {
    this.#join(task, this.first)
    this.#join(undefined, task)
    task.queue = this
    this.size++
  }

  remove(task: PoolTask): void {
    this.#join(task.previous, task.next)
    task.queue = task.previous = task.next = undefined
    this.size--
  }

  #join(left: PoolTask | undefined, right: PoolTask | undefined): void {
    if (left === undefined) this.first = right
    else left.next = right
    if (right === undefined) this.#last = left
    else right.previous = left
  }
}
