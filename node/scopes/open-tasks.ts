// Local work that a failed body waits for, but a nursery does not: shields, programs and other such bodies.
import type { CancelScope } from './cancel-scope.ts'

/** By the scope of a body: its tasks that have not ended, and their names. */
export const openTasks: WeakMap<CancelScope, Map<Promise<unknown>, string>> = new WeakMap()

/** Lists a task with each body around its scope. One that begins cancelled is left out, or a loop of those would never end. */
export async function trackTask<T>(scope: CancelScope, what: string, run: () => Promise<T>): Promise<T> {
  const lists = scope.cancelled ? [] : scope.lineage().flatMap((above) => openTasks.get(above) ?? [])
  const task = run()
  for (const list of lists) list.set(task, what)
  try {
    return await task
  } finally {
    for (const list of lists) list.delete(task)
  }
}
