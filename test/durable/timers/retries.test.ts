import { describe, expect, test } from 'vitest'
import { replicaState } from '../../../durable/replica/replica-state.ts'
import { missingFunctionText } from '../../../durable/store/missing-code.ts'
import { sleep } from '../../../index.ts'
import { StoreFailed } from '../../../store.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { faults } from '../faulty-store.ts'
import { SWITCHED } from '../fixtures/switched-store.ts'
import { write } from '../store/support.ts'
import { declareJobs, note, type Notes, range, serve, statsOf } from './support.ts'

const DAY = 86_400_000

function decline(): never {
  throw new Error('declined')
}

describe.each([
  ['a built-in store', 'memory:'],
  ['a store without swapTimers', SWITCHED],
])('on %s', (_, store) => {
  test.each(['timer', 'send'])(
    'a %s has its attempts under one callId, and then otherwise commits once',
    async (way) => {
      const runs: unknown[][] = []
      const charge = (self: Notes, _receipt: string) => {
        runs.push([self.attempt, self.lastError, self.callId])
        note(self, 'rolled back')
        throw new Error(`declined ${self.attempt}`)
      }
      const refund = (self: Notes, receipt: string) =>
        note(self, [receipt.length, self.attempt, self.lastError, self.callId])
      const jobs = declareJobs({ charge, refund }, { retries: { charge: { attempts: 3, otherwise: refund } } })
      const { inJob, notesOf, log } = await serve(jobs, 2, store)
      using clock = fakeClock()
      const large = 'x'.repeat(900_000)
      if (way === 'timer') await inJob('17', (self) => self.setTimer('charge', 0, charge, large))
      else await inJob('other', (self) => self.send(jobs.get('17'), charge, large))
      await clock.advance(2_999)
      expect(runs).toHaveLength(2)
      await clock.advance(DAY)
      const id = runs[0]![2]
      expect(runs).toEqual([
        [1, undefined, id],
        [2, 'Error: declined 1', id],
        [3, 'Error: declined 2', id],
      ])
      expect(await notesOf('17')).toEqual([[900_000, 1, 'Error: declined 3', id]])
      expect(log[2]).toMatch(
        /charge \(retries\.test\.ts\S*:\d+\), .* job "17", failed in attempt 3 of 3, so refund runs instead/,
      )
    },
  )

  test('work without otherwise is parked, also for later replicas, until its timer is set again', async () => {
    const jobs = declareJobs({ decline }, { retries: { decline: { attempts: 2 } } })
    const { mesh, replicas, inJob, untilNotes, log } = await serve(jobs, 1, store)
    using clock = fakeClock()
    await inJob('17', (self) => self.setTimer('t', 0, decline))
    await clock.advance(DAY)
    expect(log.at(-1)).toContain('attempt 2 of 2, and is parked')
    const next = await mesh.startActor('next', { modules: [jobs] })
    await replicas[0]!.leave()
    await clock.advance(DAY)
    expect(await statsOf(next)).toMatchObject({ parkedTimers: 1, failingTimers: 0, timersFailed: 0 })
    expect(await inJob('17', (self) => self.timerDue('t'))).toBeUndefined()
    await inJob('17', (self) => self.setTimer('t', 0, note, 'again'))
    expect(await untilNotes('17', 1)).toEqual(['again'])
  })
})

test('an otherwise that fails is retried, and the first function does not return', async () => {
  const refund = (self: Notes) => (self.attempt < 20 ? decline() : note(self, self.attempt))
  const { inJob, notesOf, log } = await serve(
    declareJobs({ decline, refund }, { retries: { decline: { attempts: 1, otherwise: refund } } }),
  )
  using clock = fakeClock()
  await inJob('17', (self) => self.setTimer('t', 0, decline))
  await clock.advance(DAY)
  expect(await notesOf('17')).toEqual([20])
  expect(log.filter((line) => line.includes(' decline ('))).toHaveLength(1)
})

test('a timer that never returns fails at its timeout, frees its key, and cannot commit later', async () => {
  const gate = Promise.withResolvers<void>()
  const hang = async (self: Notes) => {
    note(self, 'uncommitted')
    await gate.promise
  }
  const giveUp = (self: Notes) => note(self, self.lastError)
  const retries = { hang: { attempts: 1, timeoutMs: 120_000, otherwise: giveUp } }
  const { replicas, inJob, notesOf, log } = await serve(declareJobs({ hang, giveUp }, { retries }))
  using clock = fakeClock()
  await inJob('17', (self) => {
    self.setTimer('first', 0, hang)
    self.setTimer('second', 1_000, note, 'second')
  })
  await clock.advance(119_000)
  expect(await notesOf('17')).toEqual([])
  expect(await statsOf(replicas[0]!)).toMatchObject({
    runningTimers: 1,
    waitingTimers: 1,
    timerDelayMs: 118_000,
    failingTimers: 0,
  })
  await clock.advance(2_000)
  gate.resolve()
  await clock.advance(DAY)
  expect(await notesOf('17')).toEqual(['second', expect.stringContaining('120000 ms')])
  expect(log.join()).toContain('hang of job "17" has ignored its cancel')
})

test('waiting behind a call uses no attempt, and a call that never returns loses its key', async () => {
  const { inJob, notesOf } = await serve(declareJobs({}, { retries: { note: { attempts: 1, timeoutMs: 100 } } }))
  using clock = fakeClock()
  await inJob('17', (self) => self.setTimer('t', 10, note, 'fired'))
  const stuck = failureOf(inJob('17', () => new Promise(() => {})))
  await clock.advance(59_000)
  expect(await notesOf('17')).toEqual([])
  await clock.advance(2_000)
  expect(await notesOf('17')).toEqual(['fired'])
  expect(await stuck).toMatchObject({ code: 'DEADLINE_EXCEEDED' })
})

test('a call that holds its key is named with that key, in the vitals and in its timeout', async () => {
  const { replicas, inJob } = await serve(declareJobs({}))
  using clock = fakeClock()
  const gate = Promise.withResolvers<void>()
  const key = `\u001B[2J${'x'.repeat(200)}`
  const stuck = failureOf(inJob(key, () => gate.promise))
  await clock.advance(500)
  expect((await statsOf(replicas[0]!)).heldKeys).toEqual([])
  await clock.advance(11_500)
  expect((await statsOf(replicas[0]!)).heldKeys).toEqual([{ key, function: 'perform', heldMs: 12_000 }])
  await clock.advance(18_000)
  expect(String(await stuck)).toMatch(/30000 ms, while calling job#perform of '\\x1b\[2Jx{95}…'$/)
  gate.resolve()
  await clock.advance(1_000)
  expect((await statsOf(replicas[0]!)).heldKeys).toEqual([])
})

test("the timeout of a nested call does not tell the outer caller the inner call's key", async () => {
  const hang = async () => await sleep(DAY)
  const jobs = declareJobs({ hang })
  const { inJob } = await serve(jobs)
  using clock = fakeClock()
  const outer = failureOf(inJob('17', () => jobs.get('private').with({ timeoutMs: 100 }).run(hang)))
  await clock.advance(1_000)
  expect(String(await outer)).toMatch(/100 ms, while calling job#hang$/)
})

test('a function that no replica has is reported, and has all its attempts when it returns', async () => {
  const count = (self: Notes) => note(self, self.attempt)
  const withCount = () => declareJobs({ count }, { retries: { count: { attempts: 1 } } })
  const { inJob, notesOf, log } = await serve(withCount(), 2)
  using clock = fakeClock()
  await inJob('17', (self) => self.setTimer('t', 10, count))
  declareJobs({})
  await clock.advance(5_000)
  expect(log).toEqual(range(3).map(() => expect.stringContaining('cannot run on any replica')))
  withCount()
  await clock.advance(5_000)
  expect(await notesOf('17')).toEqual([1])
})

test('of sends that share a commit, one that throws or turns async changes nothing for the others', async () => {
  const take = (self: Notes, n: number) => {
    note(self, n)
    if (n % 50 === 7) decline()
    return n === 150 ? sleep(1) : undefined
  }
  const jobs = declareJobs({ take }, { retries: { take: { attempts: 2 } } })
  const { replicas, inJob, notesOf } = await serve(jobs)
  using clock = fakeClock()
  await inJob('from', (self) => range(200).forEach((n) => self.send(jobs.get('to'), take, n)))
  await clock.advance(DAY)
  expect(await notesOf('to')).toEqual(range(200).filter((n) => n % 50 !== 7))
  expect(await statsOf(replicas[0]!)).toMatchObject({ timersFired: 196, timersFailed: 8, parkedTimers: 4 })
})

test.each(['timer', 'send'])('a %s that changes the arguments of a call is parked, and runs no catch', async (way) => {
  const caught: unknown[] = []
  const charge = async (self: Notes): Promise<void> => {
    await jobs
      .get('account')
      .run(note, self.attempt)
      .catch((error: unknown) => caught.push(error))
    decline()
  }
  const refund = (self: Notes) => note(self, 'refunded')
  const jobs = declareJobs({ charge, refund }, { retries: { charge: { attempts: 2, delayMs: 0, otherwise: refund } } })
  const { inJob, notesOf, log } = await serve(jobs, 2)
  await inJob('17', (self) => (way === 'timer' ? self.setTimer('t', 0, charge) : self.send(jobs.get('17'), charge)))
  await eventually('it is parked', () => log.join().includes('is parked'))
  expect(log.at(-1)).toMatch(/job#note with other arguments.*\{ id \}.*fresh: true/)
  await inJob('17', (self) => note(self, 'free'))
  expect([await notesOf('account'), await notesOf('17'), caught]).toEqual([[1], ['free'], []])
})

test('a retry may make a new call before it repeats the earlier one', async () => {
  const fill = async (self: Notes): Promise<void> => {
    const items = self.attempt === 1 ? ['tea'] : ['milk', 'tea']
    await Promise.all(items.map((item) => jobs.get('cart').run(note, item)))
    if (self.attempt === 1) decline()
    note(self, 'done')
  }
  const jobs = declareJobs({ fill }, { retries: { fill: { delayMs: 0 } } })
  const { inJob, notesOf, untilNotes } = await serve(jobs)
  await inJob('17', (self) => self.setTimer('t', 0, fill))
  await untilNotes('17', 1)
  expect(await notesOf('cart')).toEqual(['tea', 'milk'])
})

test('each firing of a timer that sets itself again may pass other arguments', async () => {
  const tick = async (self: Notes): Promise<void> => {
    await jobs.get('ticks').run(note, self.state.push(0))
    if (self.state.length < 3) self.setTimer('t', 0, tick)
  }
  const jobs = declareJobs({ tick })
  const { inJob, untilNotes } = await serve(jobs)
  await inJob('17', (self) => self.setTimer('t', 0, tick))
  expect(await untilNotes('ticks', 3)).toEqual([1, 2, 3])
})

test('a retry gets a fresh state from read(), and the first result from a nested call', async () => {
  const size = (self: Notes) => self.state.length
  const seen: number[][] = []
  const check = async (self: Notes): Promise<void> => {
    seen.push([(await jobs.get('stock').read()).length, await jobs.get('stock').run(size)])
    if (self.attempt === 1) decline()
  }
  const jobs = declareJobs({ size, check })
  const { inJob, log } = await serve(jobs)
  using clock = fakeClock()
  await inJob('17', (self) => self.setTimer('t', 0, check))
  await eventually('the first attempt fails', () => log.length > 0)
  await inJob('stock', (self) => note(self, 'tea'))
  await clock.advance(1_000)
  await eventually('the second attempt', () => seen.length === 2)
  expect(seen).toEqual([
    [0, 0],
    [1, 0],
  ])
})

test.each([
  [{ charge: {} }, 'use one of note'],
  [{ note: { attempts: 0 } }, 'includes the first attempt'],
  [{ note: { attempt: 2 } }, 'attempts'],
  [{ note: 3 }, 'retries.note'],
  [{ note: { delayMs: '5s' } }, 'retries.note.delayMs'],
  [{ note: { delayMs: async () => 1 } }, 'cannot be async'],
  [{ note: { otherwise: decline } }, 'would never run'],
  [{ note: { attempts: 1, otherwise() {} } }, 'add it to those given to entity()'],
  [{ note: { attempts: 1, otherwise: decline }, decline: { attempts: 1, otherwise: note } }, 'in a circle'],
])('entity() refuses the retries %j', (retries, cure) => {
  expect(() => declareJobs({ decline }, { retries: retries as never })).toThrow(cure)
})

test('the error of an async function counts, although its row has changed elsewhere meanwhile', async () => {
  const attempts: number[] = []
  const charge = async (self: Notes) => {
    attempts.push(self.attempt)
    const { store } = replicaState.of(currentRuntime())!
    const [row] = await store.load([{ path: 'job/17' }])
    await store.commit([write('job/17', { base: row!.rev, state: row!.state })])
    decline()
  }
  const { inJob } = await serve(declareJobs({ charge }, { retries: { charge: { attempts: 2 } } }))
  using clock = fakeClock()
  await inJob('17', (self) => self.setTimer('t', 0, charge))
  await clock.advance(DAY)
  expect(attempts).toEqual([1, 2])
})

test('a function that throws the stored text of lacked code still uses up its attempts', async () => {
  const mimic = (): never => {
    throw missingFunctionText('job', 'mimic')
  }
  const { replicas, inJob } = await serve(declareJobs({ mimic }, { retries: { mimic: { attempts: 2 } } }))
  using clock = fakeClock()
  await inJob('17', (self) => self.setTimer('t', 0, mimic))
  await clock.advance(60_000)
  expect(await statsOf(replicas[0]!)).toMatchObject({ timersFailed: 2, parkedTimers: 1 })
})

test('a function that only returns a promise does not begin on a state that the store then refuses', async () => {
  const seen: unknown[][] = []
  const charge = async (self: Notes) => void seen.push([...self.state])
  const wrapped = (self: Notes) => charge(self)
  const jobs = declareJobs({ wrapped })
  const { mesh } = await serve(jobs, 1, new URL('../faulty-store.ts', import.meta.url).href)
  await mesh.act(async () => {
    const job = jobs.get('17')
    await job.run(wrapped)
    let commits = 0
    using _ = faults(async (commit) => {
      commits += 1
      if (commits === 1) throw new StoreFailed('the disk is full')
      return await commit()
    })
    await Promise.all([failureOf(job.run(note, 'lost')), job.run(wrapped)])
  })
  expect(seen).toEqual([[], []])
})
