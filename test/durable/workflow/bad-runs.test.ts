import { expect, test } from 'vitest'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { declare, gate, hang, serve, until } from './support.ts'

test('a run that crashes its replica becomes stuck, and its neighbours begin three times at most', async () => {
  const begins = { before: 0, bad: 0, after: 0 }
  /** From the third replica on, all are suspects. They take turns, in any order. */
  const besideBad: string[] = []
  let crashes = 0
  const job = declare('job', (flow) =>
    flow.step('work', async () => {
      if (crashes >= 2 && begins.bad > crashes) besideBad.push(flow.key)
      const count = ++begins[flow.key as keyof typeof begins]
      if (flow.key === 'bad' || count < 3) await hang()
    }),
  )
  const { act, replicas, start, log } = await serve([job])
  for (const key of Object.keys(begins)) await act(() => job.get(key).start())
  let replica = replicas[0]!
  for (let crash = 1; crash <= 5; crash++) {
    await eventually(
      'the bad step runs',
      () => begins.bad === crash && Math.min(begins.before, begins.after) >= Math.min(crash, 2),
    )
    await replica.die()
    crashes = crash
    replica = await start(`after crash ${crash}`)
  }
  expect((await act(() => until(job.get('bad'), 'stuck'))).problem).toMatch(/5 times in a row.*runs retry/)
  await act(() => Promise.all([job.get('before').result(), job.get('after').result()]))
  expect([begins, besideBad]).toEqual([{ before: 3, bad: 5, after: 3 }, []])
  expect(log.filter((line) => line.includes('is stuck'))).toEqual([expect.stringContaining('"bad"')])
})

test('a suspect that waits for its turn can be cancelled', async () => {
  const held = gate()
  const job = declare('job', (flow) => flow.step('work', () => held.pass()))
  const { act, replicas, start } = await serve([job])
  for (const key of 'ab') await act(() => job.get(key).start())
  await held.untilArrived(2)
  await replicas[0]!.die()
  const second = await start('second')
  await held.untilArrived(4)
  await second.die()
  await start('third')
  await held.untilArrived(5)
  await act(() => job.get('b').cancel())
  await act(() => until(job.get('b'), 'cancelled'))
  expect(held.arrived).toBe(5)
})

test('a loop that catches its cancel is slowed and named, and gives its slot back', async () => {
  using clock = fakeClock()
  let rounds = 0
  const poll = declare(
    'poll',
    async (flow) => {
      while (flow.key === 'deaf' && rounds < 150) {
        await flow.receive('next').catch(() => {})
        rounds++
      }
      return rounds
    },
    { limits: { atOnce: 1 } },
  )
  const { act, log } = await serve([poll])
  await act(async () => {
    await poll.get('deaf').start()
    await until(poll.get('deaf'), 'waiting')
    await poll.get('deaf').cancel()
    await until(poll.get('deaf'), 'stuck')
    await poll.get('other').start()
    expect(await poll.get('other').result()).toBe(100)
    await eventually('the loop has ended', () => clock.advance(1_000).then(() => rounds === 150))
    expect(await poll.get('deaf').result()).toBe(150)
  })
  expect(clock.now()).toBeGreaterThanOrEqual(7_000)
  expect(log).toEqual([expect.stringMatching(/"deaf" of poll.*caught its cancel.*'next'.*runs kill/)])
})
