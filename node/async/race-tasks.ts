import { cancelScope } from '../scopes/timeouts.ts'

/** Runs tasks until the first ends, then cancels and awaits the others. Unlike a nursery, it needs no actor. */
export async function raceTasks(...tasks: (() => Promise<unknown>)[]): Promise<void> {
  await cancelScope(async (scope) => {
    const running = tasks.map(async (task) => await task())
    try {
      await Promise.race(running)
    } finally {
      scope.cancel('another task has ended')
      await Promise.allSettled(running)
    }
  })
}
