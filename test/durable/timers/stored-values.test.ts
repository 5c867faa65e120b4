// Stored work must not act on a wrong value in silence.
import { describe, expect, test } from 'vitest'
import { replicaState } from '../../../durable/replica/replica-state.ts'
import type { EntityMigration } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { encoded } from '../admin/support.ts'
import { timer, write } from '../store/support.ts'
import { declareJobs, note, type Notes, serve } from './support.ts'

describe('stored arguments', () => {
  const debit = (self: Notes, price: unknown) => note(self, price)
  const decline = (_self: Notes, _price: unknown): never => {
    throw new Error('declined')
  }
  const wrap = (field: string) => (price: unknown) => [{ [field]: price }]
  const release = (...migrations: EntityMigration[]) =>
    declareJobs({ debit, decline }, { migrations, retries: { decline: { attempts: 1, otherwise: debit } } })
  const toAmount = { args: { debit: wrap('amount'), decline: wrap('amount') } }
  const toPrice = {
    state: (old: unknown[]) => ['migrated', ...old],
    args: { debit: wrap('price'), decline: wrap('price') },
  }

  test('get each later migration once: in timers, sends, otherwise and the work of release 0.4.0', async () => {
    const { replicas, inJob, notesOf, log } = await serve(release())
    using clock = fakeClock()
    await inJob('17', (self) => self.setTimer('v0', 10_000, debit, 0))
    release(toAmount)
    await inJob('17', (self) => {
      self.setTimer('v1', 20_000, debit, { amount: 1 })
      self.setTimer('fails', 30_000, decline, { amount: 2 })
    })
    const jobs = release(toAmount, toPrice)
    const { store } = await replicas[0]!.act(() => replicaState.of(currentRuntime())!)
    const released = timer('job/old', 'send:1', { body: encoded(['debit', [3]]) })
    await store.commit([write('other/1', { setTimers: [released] })])
    await inJob('from', (self) => self.send(jobs.get('new'), debit, { price: { amount: 4 } }))
    await clock.advance(60_000)
    const prices = (...amounts: number[]) => amounts.map((amount) => ({ price: { amount } }))
    expect(await notesOf('17')).toEqual(['migrated', ...prices(0, 1, 2)])
    await eventually('the old send has run', async () => (await notesOf('old')).length > 0)
    expect([await notesOf('old'), await notesOf('new')]).toEqual([prices(3), prices(4)])
    expect(log.filter((line) => !line.includes('declined'))).toEqual([])
  })

  test('that meet a migration without their function get one warning', async () => {
    const { inJob, notesOf, log } = await serve(release())
    using clock = fakeClock()
    for (const key of 'ab') await inJob(key, (self) => self.setTimer('t', 10, debit, 100))
    release((old) => old)
    await inJob('c', (self) => self.setTimer('t', 0, debit, 100))
    await clock.advance(1_000)
    expect(await notesOf('a')).toEqual([100])
    expect(log).toEqual([expect.stringMatching(/WARN.*job#debit .*migrations\[0\]/)])
  })

  test('wait for newer code after a rollback, without using an attempt', async () => {
    const jobs = release(toAmount)
    const { replicas, inJob, notesOf, log } = await serve(jobs)
    using clock = fakeClock()
    const { store } = await replicas[0]!.act(() => replicaState.of(currentRuntime())!)
    await inJob('17', () => {})
    release()
    await store.commit([
      write('other/1', { setTimers: [timer('job/17', 'send:1', { body: encoded(['debit', [{ amount: 1 }], 1]) })] }),
    ])
    await eventually('it is reported', () => log.some((line) => line.includes('cannot run on any replica')))
    release(toAmount)
    await clock.advance(5_000)
    expect(await notesOf('17')).toEqual([{ amount: 1 }])
  })

  test('whose migration returns no list fail with its name', async () => {
    const { inJob, notesOf, log } = await serve(release())
    using clock = fakeClock()
    await inJob('17', (self) => self.setTimer('t', 10, debit, 100))
    release({ args: { debit: (cents) => ({ cents }) as never } })
    await clock.advance(100)
    expect([await notesOf('17'), log]).toEqual([[], [expect.stringContaining('migrations[0].args.debit')]])
  })
})

test.each([
  [
    'skips the nested calls of the first attempt, and the log names them',
    false,
    ['a', 'b', 'c'],
    ['job#note (2 times)'],
  ],
  ['runs fresh nested calls again', true, ['a', 'b', 'a', 'b', 'c'], []],
])('a retry %s', async (_, fresh, notes, named) => {
  const answer = async (self: Notes): Promise<void> => {
    for (const word of self.attempt === 1 ? 'ab' : 'abc') await jobs.get('draft').with({ fresh }).run(note, word)
    if (self.attempt === 1) throw new Error('silent')
    note(self, 'done')
  }
  const jobs = declareJobs({ answer }, { retries: { answer: { delayMs: 0 } } })
  const { inJob, notesOf, untilNotes, log } = await serve(jobs, 2)
  await inJob('17', (self) => self.setTimer('t', 0, answer))
  await untilNotes('17', 1)
  expect(await notesOf('draft')).toEqual(notes)
  expect(log.slice(1)).toEqual(named.map((text) => expect.stringContaining(text)))
})
