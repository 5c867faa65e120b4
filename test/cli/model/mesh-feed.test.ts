import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { LogFollower } from '../../../cli/kit/model/log-follower.ts'
import { MeshFeed } from '../../../cli/kit/model/mesh-feed.ts'
import { cancelScope } from '../../../index.ts'
import type { MeshObserver } from '../../../observe.ts'
import type { MeshPoll } from '../../../cli/kit/model/mesh-poll.ts'
import { FEATURE_POLLS } from '../../../cli/feature-views/features.ts'
import { LargeMesh } from '../dashboard/support/large-mesh.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** Runs `check` beside a task, then cancels the task and expects that it leaves no timer. */
async function beside(task: () => Promise<unknown>, check: () => Promise<void>): Promise<void> {
  await cancelScope(async (scope) => {
    const running = task()
    await vi.advanceTimersByTimeAsync(0)
    await check()
    scope.cancel('the test has ended')
    await running
  })
  expect(vi.getTimerCount()).toBe(0)
}

async function openFeed(onFailure: 'throw' | 'retry', polls = FEATURE_POLLS): Promise<MeshFeed> {
  return new MeshFeed(await new LargeMesh(1, 1).connect(), {
    intervalMs: 1_000,
    polls,
    onFailure,
    onChange: () => {},
  })
}

test('a feed that retries reports a failed round until the next one succeeds', async () => {
  const feed = await openFeed('retry')
  const read = vi.fn<() => Promise<void>>().mockRejectedValueOnce(new Error('no root answers'))
  await beside(
    async () => await feed.run(read),
    async () => {
      expect(feed.trouble).toContain('no root answers')
      await vi.advanceTimersByTimeAsync(1_000)
      expect([feed.trouble, read.mock.calls.length]).toEqual([undefined, 2])
    },
  )
})

test('a feed that throws a failed round stops following the events', async () => {
  const failure = new Error('no root answers')
  await expect((await openFeed('throw')).run(() => Promise.reject(failure))).rejects.toBe(failure)
  expect(vi.getTimerCount()).toBe(0)
})

test("a feed reads a feature's poll at the longer of the two intervals, and a copy of the model keeps its value", async () => {
  const countEvery = (intervalMs: number): MeshPoll<number> => {
    const read = vi.fn(async (): Promise<number> => read.mock.calls.length)
    return { intervalMs, open: () => ({ read }) }
  }
  const polls = [countEvery(100), countEvery(3_000)]
  const feed = await openFeed('throw', polls)
  const { model } = feed.reader
  await beside(
    async () => await feed.run(async () => {}),
    async () => {
      const paused = model.copy()
      await vi.advanceTimersByTimeAsync(3_500)
      expect(polls.map((poll) => model.polled(poll))).toEqual([4, 2])
      expect(polls.map((poll) => paused.polled(poll))).toEqual([1, 1])
    },
  )
})

test('a log keeps its lines while it cannot be read, and has each line once after a retry', async () => {
  let kept = ['one']
  const observer = {
    async *logs() {
      yield* kept.map((text, i) => ({ at: i, seq: i + 1, text }))
      throw new Error('lost')
    },
  }
  const follower = new LogFollower(
    () => {},
    () => undefined,
  )
  const shown = (): unknown => follower.log?.lines.map((line) => ('text' in line ? line.text : line.missing))
  const failure = expect.stringMatching(/cannot be read.*lost/)
  follower.follow(observer as unknown as MeshObserver, 'actor')
  await beside(
    async () => await follower.run(),
    async () => {
      kept = []
      await vi.advanceTimersByTimeAsync(11_000)
      expect(shown()).toEqual(['one', failure])
      kept = ['one', 'two']
      await vi.advanceTimersByTimeAsync(5_000)
      expect(shown()).toEqual(['one', 'two', failure])
    },
  )
})
