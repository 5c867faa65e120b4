import { expect, expectTypeOf, test } from 'vitest'
import { Cancelled, type Flow } from '../../../index.ts'
import { declare, range, runAndReplay, serve } from './support.ts'

const book = declare('book', async (flow, ms: number) => {
  if (ms < 0) throw new RangeError('sold out')
  await (ms === Infinity ? flow.receive('go') : flow.sleep('wait', ms))
  return ms
})
const twice = <T>(value: T) => [value, value]
const soldOut = { error: expect.any(RangeError) }

test("flow.call returns a child's typed result, or throws its error", async () => {
  const both = async (flow: Flow) => {
    const booked = await flow.call('book', book, 1)
    expectTypeOf(booked).toEqualTypeOf<number>()
    return [booked, await flow.call('book', book, -1).catch((error: unknown) => ({ error }))]
  }
  expect(await runAndReplay(both, [book])).toEqual(twice([1, soldOut]))
})

test('under settle a failure cancels nobody, and each child has its outcome', async () => {
  const trip = (flow: Flow) =>
    flow.nursery<number>(
      'trip',
      async (nursery) => {
        await nursery.start('car', book, -1)
        expect(await nursery.next()).toEqual({ name: 'car', ...soldOut })
        await nursery.start('hotel', book, 5)
        await nursery.start('boat', book, Infinity)
        await nursery.next()
        nursery.cancel()
      },
      { settle: true },
    )
  const outcomes = { car: soldOut, hotel: { value: 5 }, boat: { error: expect.any(Cancelled) } }
  expect(await runAndReplay(trip, [book])).toEqual(twice(outcomes))
})

test('next() gives the children as they end, and the block goes on after cancel()', async () => {
  const quorum = async (flow: Flow) => {
    const seen: unknown[] = []
    const results = await flow.nursery('ask', async (nursery) => {
      seen.push(await nursery.next())
      for (const name of 'abc') await nursery.start(name, book, Infinity)
      for (const name of 'ca') {
        await flow.step('wake', () => book.get(`1/job::ask#1/${name}`).signal('go'))
        seen.push((await nursery.next())?.name)
      }
      nursery.cancel()
      seen.push(await nursery.next(), await flow.step('after', () => 'after'))
    })
    const { status } = await flow.step('read', () => book.get('1/job::ask#1/b').read())
    return [seen, Object.keys(results), status]
  }
  expect(await runAndReplay(quorum, [book])).toEqual(
    twice([[undefined, 'c', 'a', undefined, 'after'], ['a', 'c'], 'cancelled']),
  )
})

test("without settle, a child's failure ends a block that waits in next()", async () => {
  const failing = (flow: Flow) =>
    flow
      .nursery<string>('n', async (nursery) => {
        // @ts-expect-error -- its result is a number
        await nursery.start('a', book, -1)
        await nursery.next()
        throw new Error('next() has returned')
      })
      .catch((error: unknown) => ({ error }))
  expect(await runAndReplay(failing, [book])).toEqual(twice(soldOut))
})

test('a run that waits for children says how many have ended', async () => {
  const job = declare('job', (flow) =>
    flow.nursery('all', (nursery) =>
      Promise.all(range(5).map((i) => nursery.start(`${i}`, book, i < 3 ? 0 : Infinity))),
    ),
  )
  const { act } = await serve([job, book])
  await act(() => job.get('1').start())
  const waitingFor = async () => (await act(() => job.get('1').read())).waitingFor
  await expect.poll(waitingFor).toEqual({ type: 'children', name: 'all', ended: 3, started: 5 })
})
