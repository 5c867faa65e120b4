import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { Starter } from '../../../durable/client/starter.ts'
import { Replica } from '../../../durable/replica/replica.ts'
import { START_ORDER_MS, StartSorter } from '../../../durable/workflow/queue/start-sorter.ts'
import { entity, type Self, sleep } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { declare, range, serve } from './support.ts'

const NUMBERS = range(60)
const begun: number[] = []

const turn = declare('turn', (flow, number: number) => flow.step('note', () => begun.push(number)), {
  args: [z.number().min(0)],
  limits: { atOnce: 1 },
})
const round = declare('round', (flow) =>
  flow.nursery('all', async (nursery) => {
    for (const number of NUMBERS) await nursery.start(`${number}`, turn, number)
  }),
)
const dealer = entity(import.meta, 'dealer', { deal }, { initial: () => ({}) })

function deal(self: Self<object>, ...numbers: number[]): void {
  for (const number of numbers) self.start(turn.get(`${number}`), number)
  if (numbers.includes(-1)) throw new Error('it rolls back')
}

const start = (number: number) => turn.get(`${number}`).start(number)
const send = (...numbers: number[]) => dealer.get('1').run(deal, ...numbers)
/** Each number is followed by its duplicate, and by one that is refused. */
const MIXED = NUMBERS.flatMap((number) => [number, number, -1])

async function inTurn(call: (number: number) => Promise<unknown>): Promise<void> {
  for (const number of MIXED) await Promise.allSettled([call(number)])
}

test.each<[string, () => Promise<unknown>]>([
  ['that are awaited', () => inTurn(start)],
  ['that are not awaited', () => Promise.allSettled(MIXED.map(start))],
  ['of startMany', () => turn.startMany([100, ...NUMBERS, 0].map((number) => [`${number}`, number]))],
  ["of an entity's call", () => send(...NUMBERS)],
  ["of an entity's awaited calls", () => inTurn(send)],
  ["of an entity's calls that share commits", () => Promise.allSettled(MIXED.map((number) => send(number)))],
  ['of a nursery', () => round.get('1').start()],
])('starts %s keep their order over three replicas, and none waits for one that never comes', async (_, startAll) => {
  const sorted = vi.spyOn(StartSorter.prototype, 'holdBack')
  onTestFinished(() => sorted.mockRestore())
  const { act } = await serve([turn, round, dealer], { count: 3 })
  // A queue that is still being opened would sort them in the store.
  await act(() => start(100))
  await act(() => turn.get('100').result())
  begun.length = 0
  await act(startAll)
  await eventually('all have begun', () => begun.length === NUMBERS.length)
  expect(begun).toEqual(NUMBERS)

  const orders = sorted.mock.calls.map(([order]) => order)
  const arrived = new Set(orders.map(({ at }) => at))
  expect(orders.filter(({ previous }) => previous !== undefined && !arrived.has(previous))).toEqual([])
})

test('a list whose runs go one at a time keeps its order although a replica is slow', async () => {
  const { act } = await serve([turn], { count: 3 })
  // oxlint-disable-next-line typescript/unbound-method
  const { call } = Replica.prototype
  const calls = vi.spyOn(Replica.prototype, 'call')
  onTestFinished(() => calls.mockRestore())
  calls.mockImplementation(async function (this: Replica, ...args) {
    if (this === calls.mock.contexts[0]) await sleep(1.5 * START_ORDER_MS)
    return await call.apply(this, args)
  })
  begun.length = 0
  await act(() => turn.startMany(NUMBERS.map((number) => [`${number}`, number])))
  await eventually('all have begun', () => begun.length === NUMBERS.length)
  expect(begun).toEqual(NUMBERS)
})

test("a start after a pause does not overtake one that waits for its caller's slow start", async () => {
  const { act } = await serve([turn])
  await act(() => start(100))
  await act(() => turn.get('100').result())
  // A queue that has just opened takes more care.
  await sleep(START_ORDER_MS)
  const slow = Promise.withResolvers<void>()
  // oxlint-disable-next-line typescript/unbound-method
  const { call } = Replica.prototype
  const calls = vi.spyOn(Replica.prototype, 'call')
  onTestFinished(() => calls.mockRestore())
  calls.mockImplementationOnce(async function (this: Replica, ...args) {
    await slow.promise
    return await call.apply(this, args)
  })
  begun.length = 0
  const first = act(() => start(0))
  await eventually('the first start has arrived', () => calls.mock.calls.length > 0)
  await act(() => start(1))
  await sleep(0.6 * START_ORDER_MS)
  await act(() => start(2))
  await eventually('the wait for the first is over', () => begun.length === 2)
  slow.resolve()
  await first
  expect(begun.slice(0, 2)).toEqual([1, 2])
})

test("a replica warns once that a caller's wrong clock costs the order of its starts", async () => {
  const ticket = 1_000 * (Date.now() - 120_000)
  const late = vi.spyOn(Starter.prototype, 'inOrder').mockImplementation((call) => call([ticket]))
  onTestFinished(() => late.mockRestore())
  const { act, log } = await serve([turn])
  expect(await act(() => turn.startMany(range(2).map((number) => [`${number}`, number])))).toEqual([true, true])
  expect(log).toEqual([expect.stringContaining('synchronise the clocks')])
})
