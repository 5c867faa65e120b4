import { expect, test } from 'vitest'
import { ActorDied, Cancelled, cancelScope, DeadlineExceeded } from '../../../index.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { CallStream } from '../../../rpc/caller/call-stream.ts'
import { DeferredStream } from '../../../rpc/caller/deferred-stream.ts'
import type { RemoteStream } from '../../../rpc/caller/remote-stream.ts'

/** A stream whose reads give `items` and then throw `ofRead`, and whose call fails with `ofCall`. */
function failing(items: number[], ofRead: Error, ofCall = ofRead): RemoteStream<number> {
  class Failing extends CallStream<number> {
    protected get outcome() {
      return Promise.reject(ofCall)
    }

    protected async pull() {
      if (items.length === 0) throw ofRead
      return { done: false as const, value: items.shift()! }
    }
  }
  return new Failing({ what: 'an attempt', scope: new CancelScope() }) as unknown as RemoteStream<number>
}

test('a deferred stream skips a refused attempt, yields the items before a failure, and throws it once', async () => {
  const refusal = new ActorDied({ name: 'first', id: '1' }, 'it is gone', { mayHaveRun: false })
  const failure = new ActorDied({ name: 'second', id: '2' }, 'it has crashed')
  const stream = new DeferredStream<number>('the stream', (attempt) => ({
    outcome: attempt(failing([], refusal)).catch(() => attempt(failing([1], failure))),
    cancel: () => {},
  }))
  expect(await stream.next()).toEqual({ done: false, value: 1 })
  await expect(stream.next()).rejects.toBe(failure)
  expect((await stream.next()).done).toBe(true)
  await expect(stream.finished()).rejects.toBe(failure)
})

const [cancel, cut, late] = [new Cancelled('the caller', 'why'), new Error('cut'), new DeadlineExceeded(1, 'calling')]

test.each([
  ['the timeout that cancelled it', cancel, late, late],
  ['the cut that cancelled its call', cut, cancel, cut],
])('a deferred stream throws %s', async (_, ofRead, ofCall, expected) => {
  const stream = new DeferredStream<number>('the stream', (attempt) => ({
    outcome: attempt(failing([], ofRead, ofCall)),
    cancel: () => {},
  }))
  await expect(stream.next()).rejects.toBe(expected)
})

test('a cancelled loop ends a deferred stream that has no actor yet, which is no failure', async () => {
  const { promise: outcome, reject } = Promise.withResolvers()
  const stream = new DeferredStream('the stream', () => ({ outcome, cancel: reject }))
  const { cancelled } = await cancelScope(async (scope) => {
    const reading = Array.fromAsync(stream)
    scope.cancel('the reader has gone')
    await reading
  })
  expect(cancelled).toBe(true)
  await stream.finished()
})
