import { describe, expect, test } from 'vitest'
import { currentActor, type EntityRetryOptions, sleep } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { declareJobs, note, type Notes, range, serve, statsOf } from './support.ts'

const MINUTE = 60_000

describe('a limit', () => {
  /** A function that records how many of its runs overlap. */
  function provider(wait: () => Promise<unknown>) {
    const seen = { open: 0, most: 0, done: 0, replicas: new Set<string>() }
    const charge = async () => {
      seen.open += 1
      seen.most = Math.max(seen.most, seen.open)
      seen.replicas.add(currentActor().name)
      await wait()
      seen.open -= 1
      seen.done += 1
    }
    return { seen, charge }
  }

  test.each([
    [1, 1],
    [7, 3],
  ])('of %i at once holds across three replicas, of which %i take part', async (atOnce, taking) => {
    const { seen, charge } = provider(() => sleep(atOnce === 1 ? 2 : 40))
    const jobs = declareJobs({ charge }, { limits: { charge: { atOnce } } })
    const { inJob, log } = await serve(jobs, 3)
    await inJob('from', (self) => range(60).forEach((n) => self.send(jobs.get(`key ${n}`), charge)))
    await eventually('all have run', () => seen.done === 60)
    expect(seen.most).toBeLessThanOrEqual(atOnce)
    expect([seen.most > atOnce / 2, seen.replicas.size, log]).toEqual([true, taking, []])
  })

  test('of 1 holds through a deploy, whose drain does not wait for the work behind it', async () => {
    const gate = Promise.withResolvers<void>()
    const { seen, charge } = provider(() => gate.promise)
    const jobs = declareJobs({ charge }, { limits: { charge: { atOnce: 1 } } })
    const { mesh, replicas, inJob } = await serve(jobs)
    await inJob('from', (self) => range(8).forEach((n) => self.send(jobs.get(`key ${n}`), charge)))
    await eventually('one runs', () => seen.open === 1)
    await mesh.startActor('next', { modules: [jobs] })
    const drained = mesh.act(() => replicas[0]!.portal.drainActor())
    await eventually('the old replica has left the rest', async () => (await statsOf(replicas[0]!)).waitingTimers === 0)
    await inJob('from', (self) => self.send(jobs.get('late'), charge))
    gate.resolve()
    expect(await drained).toEqual({ complete: true })
    await eventually('all have run', () => seen.done === 9)
    expect(seen.most).toBe(1)
  })

  test('for a minute holds in every minute across replicas, and counts retries', async () => {
    const starts: number[] = []
    const charge = (self: Notes) => {
      starts.push(self.now)
      if (self.attempt === 1 && self.key.endsWith('0')) throw new Error('declined')
    }
    const jobs = declareJobs({ charge }, { limits: { charge: { perMinute: 21 } } })
    const { inJob } = await serve(jobs, 2)
    using clock = fakeClock()
    await inJob('from', (self) => range(70).forEach((n) => self.send(jobs.get(`key ${n}`), charge)))
    await clock.advance(8 * MINUTE)
    const inMinuteFrom = (from: number) => starts.filter((time) => time >= from && time < from + MINUTE).length
    expect([starts.length, Math.max(...starts.map(inMinuteFrom))]).toEqual([77, 21])
  })

  test('delays neither the calls nor the other work of a waiting key, and spends nothing on cleared timers', async () => {
    const charge = (self: Notes) => note(self, 'charged')
    const jobs = declareJobs({ charge }, { limits: { charge: { perMinute: 1 } } })
    const { inJob, notesOf, untilNotes } = await serve(jobs)
    using clock = fakeClock()
    for (const key of ['first', 'cleared', 'last']) {
      await inJob(key, (self) => self.setTimer('t', 0, charge))
      await clock.advance(10)
    }
    await inJob('cleared', (self) => self.clearTimer('t'))
    await inJob('last', (self) => self.setTimer('other', 0, note, 'other'))
    expect(await untilNotes('last', 1)).toEqual(['other'])
    await clock.advance(MINUTE + 1_000)
    expect([await notesOf('cleared'), await notesOf('last')]).toEqual([[], ['other', 'charged']])
  })

  test.each([{ atOnce: 0 }, { perMinute: 0.5 }, { atOnce: '2' }, 20])('of %j is refused', (limit) => {
    expect(() => declareJobs({}, { limits: { note: limit as never } })).toThrow('limits.note')
  })
})

describe('the delay of a retry', () => {
  /** Runs a function that throws these errors in turn, and returns when its attempts began. */
  async function attemptsWith(retry: EntityRetryOptions<unknown[]>, errors: object[], hasOtherwise = false) {
    const times: number[] = []
    const charge = (self: Notes) => {
      times.push(self.now)
      throw Object.assign(new Error('declined'), errors[self.attempt - 1])
    }
    const refund = (self: Notes) => note(self, self.lastError)
    const retries = { charge: { ...retry, ...(hasOtherwise && { otherwise: refund }) } }
    const { replicas, inJob, notesOf, log } = await serve(declareJobs({ charge, refund }, { retries }))
    using clock = fakeClock()
    await inJob('17', (self) => self.setTimer('t', 0, charge))
    await clock.advance(10 * MINUTE)
    const delays = times.slice(1).map((time, at) => time - times[at]!)
    return { delays, log, notes: await notesOf('17'), parked: (await statsOf(replicas[0]!)).parkedTimers }
  }

  const fromError: EntityRetryOptions<unknown[]> = { delayMs: (error) => (error.isFinal ? false : error.retryAfterMs) }
  const ERRORS = [{ retryAfterMs: 90_000 }, {}, { isFinal: true }]

  test('is what delayMs returns, or the default, and false parks the work', async () => {
    expect(await attemptsWith(fromError, ERRORS)).toMatchObject({ delays: [90_000, 2_000], parked: 1 })
  })

  test('of false runs otherwise at once, also without attempts', async () => {
    const expected = { delays: [90_000, 2_000], parked: 0, notes: ['Error: declined'] }
    expect(await attemptsWith(fromError, ERRORS, true)).toMatchObject(expected)
  })

  test('can be a number', async () => {
    expect(await attemptsWith({ attempts: 3, delayMs: 5_000 }, [])).toMatchObject({ delays: [5_000, 5_000] })
  })

  test('is the default, with a warning, if delayMs throws or returns no delay', async () => {
    const delayMs = (error: { header: { wait: number } }) => error.header.wait
    const { delays, log } = await attemptsWith({ attempts: 3, delayMs }, [{}, { header: { wait: NaN } }])
    expect(delays).toEqual([1_000, 2_000])
    expect(log.filter((line) => line.includes('retries.charge.delayMs'))).toHaveLength(2)
  })

  test('is random on the real clock, so that work that has failed together parts', async () => {
    const charge = (self: Notes): never => {
      throw new Error(String(self.now))
    }
    const jobs = declareJobs({ charge })
    const { inJob, log } = await serve(jobs)
    await inJob('from', (self) => range(40).forEach((n) => self.send(jobs.get(`key ${n}`), charge)))
    const delays = () => log.flatMap((line) => /attempt 1, .* again in ([\d.]+) s/.exec(line)?.[1] ?? []).map(Number)
    await eventually('all have failed', () => delays().length === 40)
    expect(delays().filter((seconds) => seconds < 0.5 || seconds > 1.5)).toEqual([])
    expect(new Set(delays()).size).toBeGreaterThan(4)
  })
})
