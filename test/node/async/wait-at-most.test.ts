import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { pause, waitAtMost } from '../../../node/async/wait-at-most.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'

const never = new Promise<never>(() => {})

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a wait settles like its work, and leaves no timer', async () => {
  expect(await waitAtMost(1_000, Promise.resolve(7))).toBe(7)
  await expect(waitAtMost(1_000, Promise.reject(new Error('broken')))).rejects.toThrow('broken')
  expect(vi.getTimerCount()).toBe(0)
})

test('a wait returns undefined after its limit, and absorbs a later failure', async () => {
  const work = Promise.withResolvers()
  const settled = vi.fn()
  void waitAtMost(1_000, work.promise).then(settled)
  await vi.advanceTimersByTimeAsync(999)
  expect(settled).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(1)
  expect(settled).toHaveBeenCalledWith(undefined)
  work.reject(new Error('late'))
})

test('a wait leaves out a blocked event loop by default', async () => {
  vi.useRealTimers()
  const waiting = waitAtMost(20, new Promise((resolve) => setTimeout(() => setImmediate(resolve, 'answer'), 30)))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150)
  expect(await waiting).toBe('answer')
})

test('a wait uses the timer that it is given, and none without a limit', async () => {
  const timer = vi.fn((_ms: number, due: () => void) => setTimeout(due, 0))
  const paused = pause(60_000, { timer })
  await vi.advanceTimersByTimeAsync(0)
  await paused
  await waitAtMost(Infinity, 'done', { timer })
  expect(timer.mock.calls).toEqual([[60_000, expect.any(Function)]])
})

test('a cancel of any of its scopes ends a wait, and leaves no timer', async () => {
  const scopes = [new CancelScope(), new CancelScope()] as const
  const waiting = waitAtMost(1_000, never, { scopes })
  scopes[1].cancel('enough')
  await expect(waiting).rejects.toBe(scopes[1].reason)
  await expect(waitAtMost(1_000, 'done', { scopes })).rejects.toBe(scopes[1].reason)
  expect(vi.getTimerCount()).toBe(0)
})

test('a wait ignores the cancel of the current scope unless it names it', async () => {
  const scope = new CancelScope()
  scope.cancel('enough')
  expect(await scope.run(async () => await waitAtMost(1_000, Promise.resolve(7)))).toBe(7)
})
