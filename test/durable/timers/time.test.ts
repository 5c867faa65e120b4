import { describe, expect, test } from 'vitest'
import { judgeTimers } from '../../../cli/durable/judge-timers.ts'
import { type EntityScheduleOptions, sleep } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { clockAt, declareJobs, note, type Notes, range, serve, statsOf } from './support.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR

const stamp = (self: Notes) => note(self, self.now)
const report = (self: Notes) => note(self, self.scheduledAt!.toISOString().slice(5, 16))
const scheduled = (schedule?: EntityScheduleOptions) => declareJobs({ report }, { schedules: { report: schedule } })

describe('a timer', () => {
  test('fires at its Date, which self.now shows, and at once for a Date in the past', async () => {
    const { inJob, notesOf, log } = await serve(declareJobs({ stamp }))
    using clock = clockAt('2031-01-01T00:00Z')
    await inJob('a', (self) => {
      self.setTimer('later', new Date('2031-01-02T09:00Z'), stamp)
      self.setTimer('past', new Date(0), stamp)
    })
    await clock.advance(2 * DAY)
    expect(await notesOf('a')).toEqual([Date.parse('2031-01-01T00:00Z'), Date.parse('2031-01-02T09:00Z')])
    expect(log).toEqual([])
  })

  test('refuses a timestamp as its delay, and what is no time', async () => {
    const { inJob } = await serve(declareJobs({ stamp }))
    await inJob('a', (self) => self.setTimer('never', 36_500 * DAY, stamp))
    await inJob('a', (self) => self.setTimer('meant', new Date(2 * self.now), stamp))
    for (const ms of [1_000, -DAY, 365 * DAY]) {
      const setting = inJob('a', (self) => self.setTimer('t', self.now + ms, stamp))
      await expect(setting).rejects.toThrow('pass new Date(time)')
    }
    expect(await inJob('a', (self) => self.timerDue('t'))).toBeUndefined()
    for (const when of [new Date('no'), '5s', Infinity, undefined])
      await expect(inJob('a', (self) => self.setTimer('t', when as never, stamp))).rejects.toThrow('or a valid Date')
  })

  test('tells when it is due, as the running function has left it', async () => {
    const ask = async (self: Notes) => note(self, await self.timerDue('t'))
    const { inJob, notesOf } = await serve(declareJobs({ ask }))
    using clock = fakeClock()
    const at = new Date(Date.now() + HOUR)
    const dueAfter = (change: (self: Notes) => void) =>
      inJob('a', (self) => {
        change(self)
        return self.timerDue('t')
      })
    const set = (self: Notes) => self.setTimer('t', at, ask)
    for (const remove of [(self: Notes) => self.clearTimer('t'), (self: Notes) => self.delete()]) {
      expect([await dueAfter(() => {}), await dueAfter(set), await dueAfter(() => {})]).toEqual([undefined, at, at])
      expect(await dueAfter(remove)).toBeUndefined()
    }
    await dueAfter(set)
    await clock.advance(DAY)
    expect(await notesOf('a')).toEqual([undefined])
  })

  test('does not fire after one that is due with it has cleared it', async () => {
    const clear = (self: Notes) => self.clearTimer('second')
    const { inJob, notesOf } = await serve(declareJobs({ clear }))
    using clock = fakeClock()
    await inJob('a', (self) => {
      self.setTimer('warm', 0, note, 'warm')
      self.setTimer('first', 10, clear)
      self.setTimer('second', 10, note, 'cleared')
    })
    await clock.advance(DAY)
    expect(await notesOf('a')).toEqual(['warm'])
  })
})

describe('a schedule', () => {
  test('needs no call, runs once for each time on three replicas, and follows a fake clock that is made later', async () => {
    const { notesOf } = await serve(scheduled({ cron: '@hourly', key: 'all' }), 3)
    using clock = fakeClock()
    await clock.advance(0)
    const before = await notesOf('all')
    await clock.advance(DAY)
    const times = (await notesOf('all')).slice(before.length)
    expect([times.length, new Set(times).size]).toEqual([24, 24])
  })

  test.each([
    ['30 2 * * *', '2031-03-29T00:00Z', 3 * DAY, ['03-29T01:30', '03-30T01:00', '03-31T00:30']],
    ['30 2 * * *', '2031-10-25T00:00Z', 3 * DAY, ['10-25T00:30', '10-26T00:30', '10-27T01:30']],
    ['30 * * * *', '2031-10-26T00:00Z', 3 * HOUR, ['10-26T00:30', '10-26T01:30', '10-26T02:30']],
    ['30 * * * *', '2031-03-30T00:00Z', 2 * HOUR, ['03-30T00:30', '03-30T01:30']],
    [' 0/20  * * * * * ', '2031-01-01T00:00Z', 60_000, ['01-01T00:00', '01-01T00:00', '01-01T00:01']],
    ['0 9 * * mon-fri', '2031-01-03T00:00Z', 4 * DAY, ['01-03T08:00', '01-06T08:00']],
  ])("'%s' keeps Berlin's time from %s", async (cron, from, ms, times) => {
    using clock = clockAt(from)
    const { notesOf } = await serve(scheduled({ cron, timeZone: 'Europe/Berlin' }))
    await clock.advance(ms)
    expect(await notesOf('report')).toEqual(times)
  })

  test('runs once after downtime, for the first time that it has missed', async () => {
    using clock = clockAt('2031-01-01T00:00Z')
    const jobs = scheduled({ cron: '0 3 * * *' })
    const { mesh, replicas, notesOf, untilNotes } = await serve(jobs)
    await clock.advance(HOUR)
    await replicas[0]!.die()
    await clock.advance(5 * DAY)
    for (const name of ['b', 'c']) await mesh.startActor(name, { modules: [jobs] })
    // If the next time came before this run had ended, the two would count as one.
    await untilNotes('report', 1)
    await clock.advance(DAY)
    // The key may be moving to the second replica, which takes real time.
    await untilNotes('report', 2)
    expect(await notesOf('report')).toEqual(['01-01T03:00', '01-06T03:00'])
  })

  test('follows deploys that change its time, move it and remove it', async () => {
    using clock = clockAt('2031-01-01T12:00Z')
    const { mesh, replicas, notesOf } = await serve(scheduled({ cron: '0 3 * * *' }))
    const deploy = async (schedule: EntityScheduleOptions | undefined, overlapMs: number) => {
      replicas.push(await mesh.startActor(`v${replicas.length}`, { modules: [scheduled(schedule)] }))
      await clock.advance(overlapMs)
      await replicas.at(-2)!.leave()
      await clock.advance(DAY)
    }
    await clock.advance(DAY)
    await deploy({ cron: '0 4 * * *' }, 0)
    expect((await statsOf(replicas[1]!)).schedules).toMatchObject([
      { name: 'report', cron: '0 4 * * *', timeZone: 'UTC', key: 'report', next: Date.parse('2031-01-04T04:00Z') },
    ])
    await deploy({ cron: '0 0 4 * * *', key: 'moved' }, DAY)
    await deploy(undefined, 0)
    expect([...(await notesOf('report')), ...(await notesOf('moved'))]).toEqual([
      '01-02T03:00',
      '01-03T04:00',
      '01-04T04:00',
      '01-05T04:00',
    ])
    expect(await notesOf('moved')).toContain('01-05T04:00')
  })

  test('goes on after a run was parked, and after its entity was deleted', async () => {
    using clock = clockAt('2031-01-01T00:00Z')
    const daily = (self: Notes) => {
      if (self.scheduledAt!.getUTCDate() === 1) throw new Error('no data yet')
      self.delete()
      report(self)
    }
    const jobs = declareJobs(
      { daily },
      { schedules: { daily: { cron: '0 3 * * *' } }, retries: { daily: { attempts: 2 } } },
    )
    const { replicas, notesOf } = await serve(jobs)
    await clock.advance(3 * DAY)
    expect(await notesOf('daily')).toEqual(['01-03T03:00'])
    expect(await statsOf(replicas[0]!)).toMatchObject({ parkedTimers: 1, timersFired: 2 })
  })

  test.each([
    ['skip', ['00:01', '00:06', '00:07', '00:08'], 4, []],
    ['queue', range(8).map((minute) => `00:0${minute + 1}`), 0, [expect.stringContaining("overlap: 'skip'")]],
  ] as const)(
    "with overlap '%s' counts or warns of the times that a slow run overlaps",
    async (overlap, times, skipped, warnings) => {
      using clock = clockAt('2031-01-01T00:00:30Z')
      const sync = async (self: Notes) => {
        if (self.state.length === 0) await sleep(270_000)
        note(self, self.scheduledAt!.toISOString().slice(11, 16))
      }
      const options = { schedules: { sync: { cron: '* * * * *', overlap } }, retries: { sync: { timeoutMs: HOUR } } }
      const { replicas, notesOf, log } = await serve(declareJobs({ sync }, options))
      await clock.advance(270_000)
      const findings = JSON.stringify(judgeTimers([{ ...(await statsOf(replicas[0]!)), replica: 'a' }]))
      expect(findings.includes('builds up a backlog')).toBe(overlap === 'queue')
      await clock.advance(210_000)
      expect([await notesOf('sync'), log]).toEqual([times, warnings])
      expect((await statsOf(replicas[0]!)).schedules).toMatchObject([{ skipped, overlaps: 0 }])
    },
  )

  test("with overlap 'skip' waits for a run that is retried, but not for one that is parked", async () => {
    using clock = clockAt('2031-01-01T00:00:30Z')
    const sync = (self: Notes) => (self.scheduledAt!.getUTCMinutes() === 1 ? JSON.parse('{') : report(self))
    const schedules = { sync: { cron: '* * * * *', overlap: 'skip' } } as const
    const { notesOf } = await serve(
      declareJobs({ sync }, { schedules, retries: { sync: { attempts: 2, delayMs: 90_000 } } }),
      2,
    )
    await clock.advance(180_000)
    expect(await notesOf('sync')).toEqual(['01-01T00:03'])
  })

  test.each([
    { cron: '@daily', timeZone: '-05:00' },
    { cron: '0 15 10 ? * MON-FRI', timeZone: 'CET' },
  ])('%j is accepted', async (schedule) => {
    expect((await serve(scheduled(schedule))).log).toEqual([])
  })

  test('that is invalid gets an error with the cure', async () => {
    expect(() => scheduled('0 3 * * *' as never)).toThrow("as in { cron: '0 3 * * *' }")
    expect(() => scheduled({ cron: '@daily', timeZone: 'Berlin' })).toThrow("such as 'Europe/Berlin'")
    expect(() => scheduled({ cron: '@daily', timezone: 'UTC' } as never)).toThrow('timeZone')
    expect(() => scheduled({ cron: '@daily', timeZone: 'BST' })).toThrow('Asia/Dhaka')
    for (const timeZone of ['EST', 'ist', 'Etc/GMT+5'])
      expect(() => scheduled({ cron: '@daily', timeZone })).toThrow('misread')
    expect(() => scheduled({ cron: '@daily', overlap: 'allow' } as never)).toThrow('skip')
    const { mesh } = await serve(scheduled(), 0)
    for (const cron of [
      '',
      '03:00',
      '0 3 * *',
      '0 25 * * *',
      '0 0 30 2 *',
      '0 10 * * ? *',
      '0 10 ? * MON *',
      '0 0 12 ? * 2',
    ]) {
      const error = await failureOf(mesh.startActor('a', { modules: [scheduled({ cron })] }))
      expect(error).toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/schedules.report.cron .* '0 3 \* \* \*'/),
      })
    }
  })
})
