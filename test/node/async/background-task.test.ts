import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { BackgroundTask, type BackgroundTaskOptions } from '../../../node/async/background-task.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

function taskOf(work: (run: number) => Promise<number | void>, options: Partial<BackgroundTaskOptions> = {}) {
  const scope = new CancelScope()
  const starts: number[] = []
  const reported: string[] = []
  const begin = Date.now()
  const task = new BackgroundTask({
    scope,
    work: async () => await work(starts.push(Date.now() - begin)),
    retryMs: () => 1_000,
    report: (error) => reported.push((error as Error).message),
    ...options,
  })
  return { task, scope, starts, reported }
}

test('requests during a run share one further run, in the scope of the task', async () => {
  const scopes: CancelScope[] = []
  const { task, scope, starts } = taskOf(async () => {
    scopes.push(currentScope())
    await new Promise((resolve) => setTimeout(resolve, 10))
  })
  task.wake()
  await vi.advanceTimersByTimeAsync(5)
  const asked = Promise.all([task.run(), task.run()]).then(() => starts.length)
  await vi.advanceTimersByTimeAsync(100)
  expect([starts, await asked]).toEqual([[0, 10], 2])
  expect(scopes.every((one) => one === scope)).toBe(true)
})

test('a task runs again after the time that it returns, until its scope is cancelled', async () => {
  const { task, scope, starts } = taskOf(async () => 100)
  task.runAfter(50)
  await vi.advanceTimersByTimeAsync(260)
  scope.cancel()
  await task.run()
  expect([starts, vi.getTimerCount()]).toEqual([[50, 150, 250], 0])
})

test('a failed run is repeated after its delay, which only run() shortens', async () => {
  const { task, starts } = taskOf(
    async (run) => {
      if (run < 4) throw new Error('down')
    },
    { retryMs: (failures) => 100 * 2 ** failures },
  )
  await task.run()
  task.wake()
  await vi.advanceTimersByTimeAsync(310)
  expect(task.problem).toBe('down')
  await task.run()
  expect([starts, task.problem, vi.getTimerCount()]).toEqual([[0, 100, 300, 310], undefined, 0])
})

test('a wake during a run repeats it at once, unless that run fails', async () => {
  const { task, starts } = taskOf(async (run) => {
    if (run < 3) task.wake()
    if (run === 2) throw new Error('down')
  })
  task.wake()
  await vi.advanceTimersByTimeAsync(5_000)
  expect(starts).toEqual([0, 0, 1_000])
})

test('each cause is reported once, and again after a success', async () => {
  const causes = ['a', 'a', 'b', 'a', 'b', undefined, 'a']
  const { task, reported } = taskOf(async (run) => {
    if (causes[run - 1] !== undefined) throw new Error(causes[run - 1])
  })
  for (const _ of causes) await task.run()
  expect(reported).toEqual(['a', 'b', 'a'])
})

test.each([
  { causes: 'one cause', messageOf: () => 'down', reports: 2 },
  { causes: 'ever new causes', messageOf: String, reports: 64 },
])('a task that fails with $causes for 15 minutes is reported $reports times', async ({ messageOf, reports }) => {
  const { task, reported } = taskOf(async (run) => await Promise.reject(new Error(messageOf(run))))
  task.wake()
  await vi.advanceTimersByTimeAsync(15 * 60_000)
  expect(reported).toHaveLength(reports)
})

test('a stopped task neither reports nor repeats its last failure', async () => {
  let isStopped = false
  const work = async (): Promise<void> => {
    isStopped = true
    throw new Error('leaving')
  }
  const { task, starts, reported } = taskOf(work, { isStopped: () => isStopped })
  await task.run()
  await task.run()
  expect([starts, reported, vi.getTimerCount()]).toEqual([[0], [], 0])
})
