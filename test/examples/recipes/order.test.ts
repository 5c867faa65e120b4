// The promises of docs/recipes/order.md, against the page's own provider.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { order, parcel } from '../../../examples/recipes/order/order.ts'
import { createProvider } from '../../../examples/recipes/order/provider.ts'
import { checkWorkflows, type FakeClock, fakeClock, openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'

const modules = [order, parcel]
let provider: Server
let ledger: string[]
let charges: number

beforeEach(async () => {
  ledger = []
  charges = 0
  provider = createProvider((line) => ledger.push(line.replace(/^.*?: /, ''))).listen(0, '127.0.0.1')
  provider.on('request', ({ url }: IncomingMessage) => {
    if (url === '/charges') charges += 1
  })
  await once(provider, 'listening')
  vi.stubEnv('PROVIDER_URL', `http://127.0.0.1:${(provider.address() as AddressInfo).port}`)
})
afterEach(async () => {
  vi.unstubAllEnvs()
  provider.closeAllConnections()
  await provider[Symbol.asyncDispose]()
})

/** The provider answers in real time, so the clock moves in steps that are far below an attempt's timeout. */
async function untilStatus(mesh: TestMesh, clock: FakeClock, key: string, wanted: string): Promise<void> {
  const hasStatus = async (): Promise<boolean> => {
    await clock.advance(250)
    return (await mesh.act(() => order.get(key).read())).status === wanted
  }
  await eventually(`the order is ${wanted}`, hasStatus, 20_000)
}

/** The provider acts on the next request for this path, but its answer never leaves. */
function loseAnswer(path: string): { hasArrived: boolean } {
  const lost = { hasArrived: false }
  provider.prependListener('request', ({ url }: IncomingMessage, response: ServerResponse) => {
    if (url !== path || lost.hasArrived) return
    response.end = () => {
      lost.hasArrived = true
      return response
    }
  })
  return lost
}

test.each([
  { key: '17', item: 'tea', status: 'done', requests: 1, effects: ['charged 250', 'shipped tea'] },
  { key: 'flaky', item: 'tea', status: 'done', requests: 2, effects: ['charged 250', 'shipped tea'] },
  { key: 'no-credit', item: 'tea', status: 'failed', requests: 1, effects: [] },
  { key: '18', item: 'sold-out', status: 'failed', requests: 1, effects: ['charged 250', 'refunded 250'] },
  { key: 'no-answer', item: 'tea', status: 'failed', requests: 4, effects: ['charged 250', 'refunded 250'] },
])('the order $key, placed twice, is $status', async ({ key, item, status, requests, effects }) => {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules, logLevel: 'silent' })
  const cart = { items: [item], cents: 250 }
  await mesh.act(() => order.get(key).signal('approval', true))
  await mesh.act(() => Promise.all([order.get(key).start(cart), order.get(key).start(cart)]))
  await untilStatus(mesh, clock, key, status)
  expect([ledger, charges]).toEqual([effects, requests])
})

test.each(['cancelled', 'failed'])('an order without an approval is refunded, and ends as %s', async (status) => {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules, logLevel: 'silent' })
  await mesh.act(() => order.get('17').start({ items: ['tea'], cents: 250 }))
  await untilStatus(mesh, clock, '17', 'waiting')
  await (status === 'failed' ? clock.advance(86_400_000) : mesh.act(() => order.get('17').cancel()))
  await untilStatus(mesh, clock, '17', status)
  expect(ledger).toEqual(['charged 250', 'refunded 250'])
})

test.each([
  { isApproved: true, status: 'done', effects: ['shipped tea', 'shipped tea'] },
  { isApproved: false, status: 'failed', effects: ['refunded 500'] },
])('an order for two of one item with the approval $isApproved is $status', async ({ isApproved, status, effects }) => {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules, logLevel: 'silent' })
  await mesh.act(() => order.get('17').start({ items: ['tea', 'tea'], cents: 500 }))
  await mesh.act(() => order.get('17').signal('approval', isApproved))
  await untilStatus(mesh, clock, '17', status)
  expect(ledger).toEqual(['charged 500', ...effects])
})

test('a replica that dies between the charge and its commit does not charge twice', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ logLevel: 'silent' })
  const first = await mesh.startActor('first', { modules })
  const charging = loseAnswer('/charges')
  await mesh.act(() => order.get('17').signal('approval', true))
  await mesh.act(() => order.get('17').start({ items: ['tea'], cents: 250 }))
  await eventually('the card is charged', () => charging.hasArrived)
  await first.die()
  await mesh.startActor('second', { modules })
  await untilStatus(mesh, clock, '17', 'done')
  expect([ledger, charges]).toEqual([['charged 250', 'shipped tea'], 2])
})

/** Places an order, and cancels it when its parcel has left. */
async function cancelWhileShipping(mesh: TestMesh, key: string): Promise<void> {
  const sending = loseAnswer('/parcels')
  await mesh.act(() => order.get(key).signal('approval', true))
  await mesh.act(() => order.get(key).start({ items: ['tea'], cents: 250 }))
  await eventually('the parcel has left', () => sending.hasArrived)
  await mesh.act(() => order.get(key).cancel())
}

test.each(['/recalls', '/refunds'])(
  'a cancel undoes each step once, newest first, despite a crash in %s',
  async (path) => {
    using clock = fakeClock()
    await using mesh = await openTestMesh({ logLevel: 'silent' })
    const first = await mesh.startActor('first', { modules })
    const undoing = loseAnswer(path)
    await cancelWhileShipping(mesh, '17')
    await eventually('the request has arrived', () => undoing.hasArrived)
    await first.die()
    await mesh.startActor('second', { modules })
    await untilStatus(mesh, clock, '17', 'cancelled')
    expect(ledger).toEqual(['charged 250', 'shipped tea', 'recalled tea', 'refunded 250'])
  },
)

test('an order whose recall is refused is still refunded, and fails with both errors', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules, logLevel: 'silent' })
  await cancelWhileShipping(mesh, 'no-recall')
  await untilStatus(mesh, clock, 'no-recall', 'failed')
  expect(ledger).toEqual(['charged 250', 'shipped tea', 'refunded 250'])
  const { error } = await mesh.act(() => order.get('no-recall').read())
  expect(error).toBeInstanceOf(SuppressedError)
  expect(error).toMatchObject({ suppressed: { code: 'CANCELLED' }, error: { name: 'Refused' } })
})

test.each([true, false])('under any fault, an order with the approval %s is complete or undone', async (isApproved) => {
  const count = (verb: string) => ledger.filter((line) => line.startsWith(verb)).length
  const options = { modules, mustSucceed: isApproved, logLevel: 'error', timeoutMs: deadline(10_000) } as const
  await checkWorkflows(options, async () => {
    ledger = []
    const run = order.get(randomUUID())
    await run.start({ items: ['tea', 'cups'], cents: 250 })
    await run.signal('approval', isApproved)
    const [{ status }] = await Promise.allSettled([run.result()])
    const kept = [count('charged') - count('refunded'), count('shipped') - count('recalled')]
    expect(kept).toEqual(status === 'fulfilled' ? [1, 2] : [0, 0])
  })
})
