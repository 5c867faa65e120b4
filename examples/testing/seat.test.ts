import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { fakeClock, openTestMesh, watchLeftovers } from 'greenroom/testing'
import { buy, hold, seats } from './seat.ts'

const MINUTE_MS = 60_000
const seat = seats.get('A1')

beforeEach(() => watchLeftovers())
afterEach(() => vi.restoreAllMocks())

test('only one of two customers gets a seat', async () => {
  await using mesh = await openTestMesh({ modules: [seats] })
  await mesh.act(async () => {
    const outcomes = await Promise.allSettled([seat.run(hold, 'ada'), seat.run(hold, 'bob')])
    expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
      { reason: { cause: { message: 'seat A1 is taken' } } },
    ])
  })
})

test('a ticket that could not be mailed is sent again with the same key', async () => {
  const mail = vi.spyOn(globalThis, 'fetch')
  mail.mockResolvedValueOnce(new Response(null, { status: 503 })).mockResolvedValue(new Response())
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules: [seats] })
  await mesh.act(async () => {
    await seat.run(hold, 'ada')
    await seat.run(buy, 'ada')
    await clock.advance(0)
    expect(await seat.read()).toMatchObject({ status: 'sold', isMailed: false })
    await clock.advance(1_000)
    expect(await seat.read()).toMatchObject({ status: 'sold', isMailed: true })
  })
  const [first, second] = mail.mock.calls.map(([, request]) => request?.headers)
  expect(mail).toHaveBeenCalledTimes(2)
  expect(second).toEqual(first)
})

test('a hold ends after 15 minutes, despite a crash', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const first = await mesh.startActor('first', { modules: [seats] })
  await mesh.act(() => seat.run(hold, 'ada'))
  await first.die()
  await mesh.startActor('second', { modules: [seats] })
  await clock.advance(14 * MINUTE_MS)
  expect(await mesh.act(() => seat.read())).toMatchObject({ status: 'held', customer: 'ada' })
  await clock.advance(MINUTE_MS)
  expect(await mesh.act(() => seat.read())).toMatchObject({ status: 'free' })
})
