// These tests count the runs of a function, which is what the outside world sees.
import { expect, test } from 'vitest'
import { changeWork } from '../../../durable/admin/change-work.ts'
import { writeOver } from '../../../durable/admin/contended-write.ts'
import { currentActor, currentSignal } from '../../../index.ts'
import { StoreFailed } from '../../../store.ts'
import { cutOff } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { faults } from '../faulty-store.ts'
import { links, SWITCHED } from '../fixtures/switched-store.ts'
import { declareJobs, note, type Notes, serve, statsOf, storeOf } from './support.ts'

/** A function with one attempt, which ignores its cancel and runs until the test lets it end. */
function gatedJobs() {
  const gate = Promise.withResolvers<void>()
  const runs: { replica: string; attempt: number; signal: AbortSignal }[] = []
  const mail = async (self: Notes) => {
    runs.push({ replica: currentActor().name, attempt: self.attempt, signal: currentSignal() })
    await gate.promise
    note(self, 'mailed')
  }
  const giveUp = (self: Notes) => note(self, `given up: ${self.lastError}`)
  const jobs = declareJobs({ mail, giveUp }, { retries: { mail: { attempts: 1, otherwise: giveUp } } })
  const untilRuns = async (count: number) => await eventually(`${count} runs have begun`, () => runs.length >= count)
  return { jobs, mail, runs, untilRuns, finish: gate.resolve }
}

test('a call and a send that reach another replica wait for the running timer, which runs once', async () => {
  const { jobs, mail, runs, untilRuns, finish } = gatedJobs()
  const { mesh, replicas, inJob, untilNotes, log } = await serve(jobs)
  await inJob('17', (self) => self.setTimer('t', 0, mail))
  await untilRuns(1)
  const drained = mesh.act(() => replicas[0]!.portal.drainActor())
  const next = await mesh.startActor('next', { modules: [jobs] })
  const called = inJob('17', (self) => note(self, 'called'))
  await inJob('other', (self) => self.send(jobs.get('17'), note, 'sent'))
  await eventually('both wait at the new replica', async () => {
    const { active, waitingTimers } = await statsOf(next)
    return active === 1 && waitingTimers! > 0
  })
  finish()
  await Promise.all([drained, called])
  const [first, ...rest] = await untilNotes('17', 3)
  expect([first, new Set(rest), runs.length, log]).toEqual(['mailed', new Set(['called', 'sent']), 1, []])
})

test('a replica that is declared dead keeps its attempt, and commits it when it returns', async () => {
  const { jobs, mail, runs, untilRuns, finish } = gatedJobs()
  const { mesh, replicas, inJob, untilNotes } = await serve(jobs, 2)
  await inJob('17', (self) => self.setTimer('t', 0, mail))
  await untilRuns(1)
  const [running, other] = replicas[0]!.name === runs[0]!.replica ? replicas : replicas.toReversed()
  {
    using _ = cutOff(running!)
    await eventually('the other has found the timer', async () => (await statsOf(other!)).timerDelayMs! > 3_500, 20_000)
    expect(await mesh.act(() => jobs.get('17').read())).toEqual([])
  }
  finish()
  expect([await untilNotes('17', 1), runs.length]).toEqual([['mailed'], 1])
})

test('a run whose commit is refused is cancelled, counted and logged, and uses its attempt', async () => {
  const { jobs, mail, runs, untilRuns } = gatedJobs()
  const { replicas, inJob, untilNotes, log } = await serve(jobs)
  await inJob('17', (self) => self.setTimer('t', 0, mail))
  await untilRuns(1)
  const store = await storeOf(replicas[0]!)
  const [row] = await store.load([{ path: 'job/17' }])
  await store.commit([writeOver('job/17', row!, {})])
  expect(await untilNotes('17', 1)).toEqual([expect.stringMatching(/^given up: .*changed elsewhere/)])
  expect(runs).toMatchObject([{ signal: { aborted: true } }])
  expect(await statsOf(replicas[0]!)).toMatchObject({ timersRefused: 1, timersFailed: 1 })
  expect(log.join()).toMatch(/mail .* job "17", failed in attempt 1 of 1/)
})

test('a drop cancels the running attempt, but not that of the other work of its key', async () => {
  const { jobs, mail, runs, untilRuns, finish } = gatedJobs()
  const { mesh, replicas, inJob, notesOf, untilNotes, log } = await serve(jobs)
  for (const key of ['dropped', 'kept'])
    await inJob(key, (self) => {
      self.setTimer('mail', 0, mail)
      self.setTimer('later', 60_000, note, 'later')
    })
  await untilRuns(2)
  const store = await storeOf(replicas[0]!)
  const wanted = ['job/dropped timer:mail', 'job/kept timer:later']
  const targets = (await store.due(['job'], Infinity)).filter(({ path, name }) => wanted.includes(`${path} ${name}`))
  expect(await mesh.act(() => changeWork(store, 'drop', targets))).toEqual(['done', 'done'])
  await eventually('the drop is logged', () => log.some((line) => line.includes('was dropped')))
  expect(runs.map(({ signal }) => signal.aborted)).toEqual([true, false])
  finish()
  expect([await untilNotes('kept', 1), await notesOf('dropped'), runs.length]).toEqual([['mailed'], [], 2])
})

test.each([
  ['a planned stop uses no attempt', 'leave', ['mailed'], [1, 1]],
  ['a death uses one', 'die', [expect.stringContaining('given up')], [1]],
] as const)('%s, although the function ignores its cancel', async (_, how, notes, attempts) => {
  const { jobs, mail, runs, untilRuns, finish } = gatedJobs()
  const { mesh, inJob, untilNotes } = await serve(jobs, 0)
  const first = await mesh.startActor('first', { modules: [jobs], drainMs: 0 })
  await inJob('17', (self) => self.setTimer('t', 0, mail))
  await untilRuns(1)
  await first[how]()
  finish()
  await mesh.startActor('next', { modules: [jobs] })
  expect([await untilNotes('17', 1), runs.map(({ attempt }) => attempt)]).toEqual([notes, attempts])
})

test.each([
  ['an outage', true],
  ['a full disk', false],
])('%s during a run uses no attempt, and the lost run is counted and logged', async (_, isTransient) => {
  const { jobs, mail, runs, untilRuns, finish } = gatedJobs()
  const { replicas, inJob, untilNotes, log } = await serve(jobs, 1, SWITCHED)
  await inJob('17', (self) => self.setTimer('t', 0, mail))
  await untilRuns(1)
  const before = (method: string): void => {
    if (method === 'postpone') links.delete('a')
    if (method === 'commit' || method === 'postpone') throw new StoreFailed('no write', { isTransient })
  }
  links.set('a', { before })
  finish()
  expect([await untilNotes('17', 1), runs.map(({ attempt }) => attempt)]).toEqual([['mailed'], [1, 1]])
  expect(await statsOf(replicas[0]!)).toMatchObject({ timersRefused: 1, timersFailed: 0 })
  expect(log.join()).toMatch(/mail .* job "17", could not commit/)
})

test('a timer of a quick function pays one write for its hold, and a send pays none', async () => {
  const jobs = declareJobs({})
  const { inJob, untilNotes } = await serve(jobs, 1, new URL('../faulty-store.ts', import.meta.url).href)
  await inJob('17', (self) => self.setTimer('t', 0, note, 'shows that it is quick'))
  await untilNotes('17', 1)
  let commits = 0
  using _ = faults(async (commit) => {
    commits += 1
    return await commit()
  })
  await inJob('17', (self) => self.send(jobs.get('17'), note, 'sent'))
  await untilNotes('17', 2)
  expect(commits).toBe(2)
  await inJob('17', (self) => self.setTimer('t', 0, note, 'fired'))
  await untilNotes('17', 3)
  expect(commits).toBe(5)
})
