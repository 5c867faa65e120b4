import { describe, expect, test } from 'vitest'
import { ActorDied, Cancelled, InvalidArgument, LimitExceeded, RemoteActorError } from '../../index.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { TaskGroup, MAX_CHILDREN } from '../../nursery/task-group.ts'

function family(): { scope: CancelScope; family: TaskGroup } {
  const scope = new CancelScope()
  return { scope, family: new TaskGroup('root', scope) }
}

const actor = { name: 'donny', id: '12D3KooWQxabcdefgh' }

describe('whom a nursery waits for', () => {
  test('is bounded, and each end makes room', async () => {
    const { family: all } = family()
    const first = Promise.withResolvers<void>()
    all.track(first.promise)
    for (let i = 1; i < MAX_CHILDREN; i++) all.track(new Promise(() => {}))
    expect(() => all.assertOpen()).toThrow(LimitExceeded)
    first.resolve()
    await first.promise
    await Promise.resolve()
    await Promise.resolve()
    all.assertOpen()
  })

  test('are those that were adopted while it waits as well, and nobody after that', async () => {
    const { family: all } = family()
    const seen: string[] = []
    all.track(
      Promise.resolve().then(() => {
        seen.push('one')
        all.track(Promise.resolve().then(() => seen.push('two')))
      }),
    )
    await all.join()
    expect(seen).toEqual(['one', 'two'])
    expect(() => all.assertOpen()).toThrow(InvalidArgument)
  })
})

describe('failures', () => {
  test('the first one cancels, and the same one counts once however often it comes', () => {
    const { family: all, scope } = family()
    const failure = new RangeError('once')
    all.fail(failure)
    all.fail(failure, 'the block')
    expect(scope.reason?.why).toContain('RangeError: once')
    expect(() => all.throwFailures()).toThrow(failure)
  })

  test('a death and a call that it left unsent count as that death, in either order', () => {
    const death = new ActorDied(actor, 'it was killed')
    const unsent = new ActorDied(actor, 'the call was not sent', { cause: death, mayHaveRun: false })
    for (const errors of [
      [death, unsent],
      [unsent, death],
    ]) {
      const { family: all } = family()
      for (const error of errors) all.fail(error)
      expect(() => all.throwFailures()).toThrow(death)
    }
  })

  test('what is thrown may be nothing at all', () => {
    const { family: all } = family()
    all.fail(undefined)
    let thrown: unknown = 'nothing was thrown'
    try {
      all.throwFailures()
    } catch (error) {
      thrown = error
    }
    expect(thrown).toBeUndefined()
  })

  test('echoes of the cancel are none, whichever way they come', () => {
    const { family: all, scope } = family()
    scope.cancel('enough')
    all.ended(actor.id)
    const { by, why } = scope.reason!
    const echoes = [
      scope.reason,
      new DOMException('aborted', 'AbortError'),
      new ActorDied(actor, 'its process has ended'),
      new RemoteActorError(actor, ['donny'], new Cancelled(by, why), ''),
      new RemoteActorError({ name: 'caller', id: 'caller' }, ['donny'], new ActorDied(actor, 'it has ended'), ''),
    ]
    expect(echoes.map((echo) => all.isCancellationError(echo))).toEqual([true, false, true, true, true])
    const another = new ActorDied({ name: 'another', id: 'elsewhere' }, 'it was killed')
    expect(all.isCancellationError(another)).toBe(false)
    expect(all.isCancellationError(new RemoteActorError(actor, ['donny'], another, ''))).toBe(false)
    const together = echoes.toSpliced(1, 1)
    expect(all.isCancellationError(new AggregateError([new AggregateError(together), ...together]))).toBe(true)
    expect(all.isCancellationError(new SuppressedError(together[1], together[2]))).toBe(true)
    expect(all.isCancellationError(new AggregateError([...together, another]))).toBe(false)
    expect(all.isCancellationError(new Cancelled('somebody else', why))).toBe(false)
  })
})
