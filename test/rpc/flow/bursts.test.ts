import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { FlowLink } from '../../../rpc/flow/link.ts'
import { WindowBudget } from '../../../rpc/flow/window-budget.ts'
import { eventually } from '../../support/eventually.ts'
import { meshInProcess } from '../../support/mesh-in-process.ts'
import { startTcpProxy } from '../../support/tcp-proxy.ts'
import { add, repeat, secondArgument, stage } from '../fixtures/stage.ts'

const UPLOADS = 100
/** A quarter of a second at 4 MB/s. */
const MAX_BYTES_AHEAD = 1_000_000

/** Two actors whose only connection passes a proxy. */
async function openPair(stack: AsyncDisposableStack) {
  const mesh = stack.use(await meshInProcess([stage], 2, undefined, [{ listen: ['/ip4/127.0.0.1/tcp/0'] }]))
  const [caller, { target }] = mesh.actors as [(typeof mesh.actors)[0], (typeof mesh.actors)[0]]
  const proxy = stack.use(await startTcpProxy(Number(String(target.addresses[0]).split('/')[4])))
  const portal = caller.portalTo({ target: { ...target, addresses: [`/ip4/127.0.0.1/tcp/${proxy.port}`] } })
  await portal.run(add, 1, 2)

  /** Returns the bytes that leave while the peer acknowledges nothing. A cancel would wait behind them. */
  async function bytesAhead(upload: (index: number) => Promise<unknown>): Promise<number> {
    const sent = () => caller.rpc.stats(true).bytes.sent
    const before = sent()
    proxy.silence()
    const uploads = Promise.all(Array.from({ length: UPLOADS }, async (_, index) => await upload(index)))
    await eventually('the uploads have begun', () => sent() - before > 64 * 1024)
    for (let turns = 0; turns < UPLOADS; turns++) await nextTurn()
    const ahead = sent() - before
    proxy.resume()
    await uploads
    return ahead
  }
  return { portal, bytesAhead }
}

test.each([15_000, 100_000])('contexts that each send %d bytes at once keep little in flight', async (size) => {
  await using stack = new AsyncDisposableStack()
  const { portal, bytesAhead } = await openPair(stack)
  const contexts = await Promise.all(Array.from({ length: UPLOADS }, async () => await portal.openContext(repeat)))
  const ahead = await bytesAhead(async (index) => {
    await using context = contexts[index]!
    await context.stream().send(new Uint8Array(size))
    expect((await context.stream().next()).value).toHaveLength(size)
  })
  expect(ahead).toBeLessThan(MAX_BYTES_AHEAD)
})

test('large arguments keep little in flight, also as the first streams of a connection', async () => {
  await using stack = new AsyncDisposableStack()
  const { portal, bytesAhead } = await openPair(stack)
  const bytes = new Uint8Array(150_000)
  expect(await bytesAhead(async () => await portal.run(secondArgument, bytes))).toBeLessThan(MAX_BYTES_AHEAD)
})

test.each([false, true])('plain calls keep little in flight; the lane has had a channel: %s', async (hadChannel) => {
  await using stack = new AsyncDisposableStack()
  const { portal, bytesAhead } = await openPair(stack)
  if (hadChannel) stack.use(await portal.openContext(repeat))
  const bytes = new Uint8Array(100_000)
  expect(await bytesAhead(async () => await portal.run(secondArgument, bytes))).toBeLessThan(MAX_BYTES_AHEAD / 2)
})

test('a burst of streams on a link that is not measured yet sends only a few PINGs', () => {
  const link = new FlowLink(new WindowBudget())
  const ping = vi.fn<() => void>()
  for (let streams = 0; streams < 10_000; streams++) link.accept({ besideCalls: () => false, ping, onRoom() {} })
  expect(ping).toHaveBeenCalledTimes(64)
})
