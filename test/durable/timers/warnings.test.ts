// No caller sees the failures of a replica's own work, so the log must show all that are not the store's.
import { afterEach, expect, test, vi } from 'vitest'
import { replicaState } from '../../../durable/replica/replica-state.ts'
import { Loads } from '../../../durable/transaction/batches.ts'
import { OWN_PREFIX } from '../../../durable/store/format.ts'
import type { StoreWrite } from '../../../durable/store/store.ts'
import { Swaps } from '../../../durable/timers/swaps.ts'
import { TimerTurns } from '../../../durable/timers/timer-turns.ts'
import { Timers } from '../../../durable/timers/timers.ts'
import { StoreFailed } from '../../../store.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { eventually } from '../../support/eventually.ts'
import { write } from '../store/support.ts'
import { declareJobs, note, type Notes, serve } from './support.ts'

const KEYS = ['a', 'b', 'c']
const BUG = new TypeError('a bug')
const OUTAGE = new StoreFailed('an outage', { isTransient: true })

afterEach(() => void vi.restoreAllMocks())

/** Makes a spied method reject with these errors in turn, and then work. */
function failWith(spy: { mockRejectedValueOnce(error: unknown): unknown }, ...errors: Error[]): void {
  for (const error of errors) spy.mockRejectedValueOnce(error)
}

test.each([
  ['a turn', () => vi.spyOn(TimerTurns.prototype, 'run')],
  ['a claim', () => vi.spyOn(Swaps.prototype, 'swap')],
])('a bug in %s gets one warning for all keys, and a failure of the store none', async (_, spyOn) => {
  const jobs = declareJobs({})
  const { inJob, untilNotes, log } = await serve(jobs)
  failWith(spyOn(), OUTAGE, BUG, BUG)
  await inJob('from', (self) => KEYS.forEach((key) => self.send(jobs.get(key), note, 'done')))
  for (const key of KEYS) expect(await untilNotes(key, 1)).toEqual(['done'])
  expect(log).toEqual([expect.stringMatching(/WARN.*TypeError: a bug \(warnings\.test\.ts/)])
})

test('a bug in recording a failure gets a warning, and the failure is recorded afterwards', async () => {
  const decline = (): never => {
    failWith(vi.spyOn(Swaps.prototype, 'swap'), BUG)
    throw new Error('declined')
  }
  const { inJob, log } = await serve(declareJobs({ decline }, { retries: { decline: { attempts: 1 } } }))
  await inJob('17', (self) => self.setTimer('t', 0, decline))
  await eventually('both are logged', () => log.length === 2)
  expect(log).toEqual([expect.stringMatching(/job\/17.*TypeError: a bug/), expect.stringContaining('Error: declined')])
})

test('a bug in reading an offered timer gets a warning', async () => {
  const { replicas, inJob, log } = await serve(declareJobs({}))
  const offer = vi.spyOn(Timers.prototype, 'offer')
  await inJob('17', (self) => self.setTimer('t', 60_000, note, 'later'))
  const timers = offer.mock.contexts[0] as Timers
  failWith(vi.spyOn(Loads.prototype, 'loadTimer'), BUG)
  // Without a body, it must be read.
  await replicas[0]!.act(() => timers.offer({ path: 'job/17', name: 'timer:other', id: 'other', due: 0, passed: [] }))
  await eventually('the warning', () => log.length > 0)
  expect(log).toEqual([expect.stringMatching(/WARN.*TypeError: a bug/)])
})

test('a damaged schedule gets one warning, and runs once its row is deleted', async () => {
  const tick = (self: Notes): void => note(self, 'tick')
  const jobs = declareJobs({ tick }, { schedules: { tick: { cron: '* * * * * *', key: 'all' } } })
  const { replicas, log, notesOf, untilNotes } = await serve(jobs)
  const { store } = await replicas[0]!.act(() => replicaState.of(currentRuntime())!)
  const overwrite = async (change: Partial<StoreWrite>): Promise<boolean> => {
    const path = `${OWN_PREFIX}schedule/job/tick`
    const [row] = await store.load([{ path }])
    return (await store.commit([write(path, { base: row!.rev, ...change })])).length > 0
  }
  await eventually('the row is damaged', () => overwrite({ state: Uint8Array.of(0xc1, 0xc1) }))
  await eventually('the warning', () => log.length > 0)
  const before = await notesOf('all')
  await overwrite({ rev: 0, state: undefined })
  await untilNotes('all', before.length + 1)
  expect(log).toEqual([expect.stringMatching(/WARN.*schedule tick of 'job'/)])
})
