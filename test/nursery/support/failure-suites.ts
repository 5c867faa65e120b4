import { expect, test } from 'vitest'
import { sleep } from '../../../index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { crash, crashInAnswer, fail, failInAnswer, ready } from '../fixtures/failures.ts'
import { openPatientNursery } from './patient-nursery.ts'
import { modules, messageOf, errorsOf } from './failures.ts'
import type { Suites } from './start-methods.ts'

const sources = ['block', 'task', 'one-shot', 'daemon'] as const
type Source = (typeof sources)[number]

/** `first` fails first. Those in `answers` fail when they are cancelled. */
async function play(first: Source, answers: readonly Source[]): Promise<unknown> {
  return await failureOf(
    openPatientNursery(async (nursery) => {
      const daemon = await nursery.startActor('daemon', { modules })
      const answer = (source: Source): boolean => source !== first && answers.includes(source)
      if (answer('daemon')) daemon.run(crashInAnswer, 'daemon').catch(() => {})
      await daemon.run(ready)
      if (answer('one-shot'))
        await (await nursery.runInActor('one-shot', failInAnswer, 'one-shot')).call('failures#ready')
      if (answer('task')) nursery.start(() => failInAnswer('task'))
      if (first === 'block') throw new RangeError('block')
      if (first === 'task') nursery.start(() => fail('task'))
      if (first === 'one-shot') await nursery.runInActor('one-shot', fail, 'one-shot')
      try {
        // The news of the crash can overtake the answer, and then cancels this call.
        if (first === 'daemon') await daemon.run(crash, 'daemon')
        await sleep(600_000)
      } finally {
        // oxlint-disable-next-line no-unsafe-finally
        if (answer('block')) throw new RangeError('block')
      }
    }),
    20_000,
  )
}

function singleFailures(): void {
  test.each(sources)('a failure of the %s alone is thrown unwrapped', async (first) => {
    const error = await play(first, [])
    expect(error).not.toBeInstanceOf(AggregateError)
    expect(messageOf(error)).toBe(first)
  })
}

function combinedFailures(): void {
  test.each(
    sources.flatMap((first) => sources.filter((other) => other !== first).map((other) => [first, other] as const)),
  )('a failure of the %s and one of the %s during cancellation are thrown in order', async (first, second) => {
    expect(errorsOf(await play(first, [second]))).toEqual([first, second])
  })

  test.each(sources)('a failure of the %s and three during cancellation are all thrown', async (first) => {
    const [earliest, ...others] = errorsOf(await play(first, sources))
    expect(earliest).toBe(first)
    expect(others.toSorted()).toEqual(sources.filter((source) => source !== first).toSorted())
  })
}

export const failureSuites: Suites = { sample: [singleFailures], rest: [combinedFailures] }
