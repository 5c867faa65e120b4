import { expect, onTestFinished, test, vi } from 'vitest'
import { expose } from '../../../index.ts'
import { ReplyQueue } from '../../../rpc/callee/reply-queue.ts'
import { CallWindow } from '../../../rpc/flow/call-window.ts'
import { WindowBudget } from '../../../rpc/flow/window-budget.ts'
import { FrameStream } from '../../../rpc/wire/frame-stream.ts'
import { memoryWires } from '../../../rpc/wire/wire.ts'
import { type InProcessActor, meshInProcess } from '../../support/mesh-in-process.ts'
import { startLockstepLink } from '../fixtures/lockstep-link.ts'

const CALLS = 60
const BYTES = 100_000
const state = { count: 0, scratch: Buffer.alloc(BYTES) }

function take(bytes: Uint8Array): number {
  return bytes.length
}

/** Returns the same objects from each call. */
function stamp(count: number): typeof state {
  state.count = count
  state.scratch.fill(count)
  return state
}

function giveFunction(): unknown {
  return { take }
}

async function* one(): AsyncGenerator<number> {
  yield 1
}

const functions = expose(import.meta, { take, stamp, giveFunction, one }, 'window')

async function connect(megabits: number) {
  const mesh = await meshInProcess([functions])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  const port = Number(/127\.0\.0\.1\/tcp\/(\d+)/.exec(b.target.addresses.join(' '))![1])
  const link = await startLockstepLink(port, 40)
  onTestFinished(async () => {
    await using _ = mesh
    using _link = link
  })
  link.megabits = megabits
  const portal = a.portalTo({ target: { ...b.target, addresses: [`/ip4/127.0.0.1/tcp/${link.port}/p2p/${b.id}`] } })
  // A stream widens the lane's yamux window, which would otherwise grow by the real clock.
  await Array.fromAsync(portal.run(one))
  await portal.ping()
  const burst = async (way: string) =>
    await Promise.all(
      Array.from({ length: CALLS }, async (_, i) =>
        way === 'calls' ? await portal.run(take, new Uint8Array(BYTES)) : await portal.run(stamp, i),
      ),
    )
  return { link, portal, burst }
}

test.each(['calls', 'replies'])('a slow link has few %s in flight', async (way) => {
  const { link, burst } = await connect(10)
  await burst(way)
  expect(link.peakBytes).toBeLessThan(5 * BYTES)
})

test.each(['calls', 'replies'])('a fast, long link has many %s in flight', async (way) => {
  const { link, burst } = await connect(10_000)
  await burst(way)
  expect(link.peakBytes).toBeGreaterThan(10 * BYTES)
})

test('light traffic never waits for a probe, and does not widen the window', () => {
  let now = 0
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => now)
  const pings: number[] = []
  const frames = { send() {}, wakeSenders() {}, sendControl: () => void pings.push(now) }
  const window = new CallWindow(frames, new WindowBudget())
  for (; now < 60_000; now += 4) {
    for (; now - (pings[0] ?? now) >= 160; pings.shift()) window.onPong()
    expect(window.isOpen()).toBe(true)
    window.sent(256)
  }
  let burst = 0
  for (; window.isOpen(); burst += 1_024) window.sent(1_024)
  expect(burst).toBeLessThan(2 * BYTES)
})

test('a result that waits for the link is what its function has returned', async () => {
  const { burst } = await connect(10)
  const results = (await burst('replies')) as (typeof state)[]
  expect(results.map(({ count, scratch }) => [count, scratch.at(-1)])).toEqual(results.map((_, i) => [i, i]))
})

test('replies that wait keep their order, also against those of later calls', async () => {
  const { portal } = await connect(100)
  const order: number[] = []
  let next = 0
  const loop = async () => {
    while (next < 200) order.push((await portal.run(stamp, next++)).count)
  }
  await Promise.all(Array.from({ length: 32 }, loop))
  expect(order).toEqual(Array.from({ length: 200 }, (_, i) => i))
})

test('equal results that wait share one copy', () => {
  const queue = new ReplyQueue(new FrameStream(memoryWires()[0], { onFrame() {}, onClose() {} }))
  const [first, equal, other] = [[1], [1], [2]].map((result) => queue.copy('list', result))
  expect(equal).toBe(first)
  expect(other).not.toEqual(first)
})

test('calls outgrow their first window while a stream keeps a queue on the link', () => {
  let now = 0
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => now)
  let pings = 0
  const window = new CallWindow({ send() {}, wakeSenders() {}, sendControl: () => pings++ }, new WindowBudget())
  window.isOpen()
  now += 40
  window.onPong()
  pings = 0
  let burst = 0
  for (let round = 0; round < 5; round++) {
    for (burst = 0; window.isOpen(); burst += 30_000) window.sent(30_000)
    now += 100
    for (; pings > 0; pings--) window.onPong()
  }
  expect(burst).toBeGreaterThan(5 * BYTES)
})

test('a result that cannot be sent is named, also while others wait', async () => {
  const { portal, burst } = await connect(10)
  const replies = burst('replies')
  await expect(portal.run(giveFunction)).rejects.toThrow('the result of window#giveFunction')
  await replies
})
