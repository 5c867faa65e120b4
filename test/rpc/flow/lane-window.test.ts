import { setImmediate as turn } from 'node:timers/promises'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { relayAddress, relayedBy } from '../../../node/network/connections/multiaddrs.ts'
import { startCallingNetwork } from '../../../node/network/network.ts'
import { LANE_DELAY_MS, LANE_RATE_MS, LaneWindow, MAX_LANE_WINDOW_BYTES } from '../../../rpc/flow/lane-window.ts'
import { openClient } from '../../../rpc/open-client.ts'
import { eventually } from '../../support/eventually.ts'
import { type InProcessActor, meshInProcess } from '../../support/mesh-in-process.ts'
import { startLockstepLink } from '../fixtures/lockstep-link.ts'
import { echo, events, giveBytes, hang, resetStage, secondArgument, stage } from '../fixtures/stage.ts'

const ROUND_TRIP_MS = 1
const BYTES = 300_000

beforeEach(resetStage)

async function connect(megabits: number, route = 'direct', roundTripMs = ROUND_TRIP_MS) {
  const mesh = await meshInProcess([stage], 2, undefined, [{}, { relays: true }])
  const [a, root] = mesh.actors as [InProcessActor, InProcessActor]
  const b = route === 'direct' ? root : await mesh.add('child', { relay: relayAddress(root.target.addresses) })
  const port = Number(/127\.0\.0\.1\/tcp\/(\d+)/.exec(root.target.addresses.join(' '))![1])
  const link = await startLockstepLink(port, roundTripMs)
  onTestFinished(async () => {
    await using _ = mesh
    using _link = link
    await eventually('all streams are closed', () => [a, b].every(({ rpc }) => rpc.stats(true).streams.open === 0))
  })
  link.megabits = megabits
  const address = `/ip4/127.0.0.1/tcp/${link.port}/p2p/${root.id}`
  const portal = a.portalTo({ target: { ...b.target, addresses: [b === root ? address : relayedBy(address)] } })
  await portal.ping()
  const opened = vi.spyOn(await a.network.connect(b.id, []), 'newStream')
  /** Returns how many streams these calls open. */
  const streamsFor = async (...calls: Promise<unknown>[]): Promise<number> => {
    await Promise.all(calls)
    // The pings behind the values are answered by then.
    await portal.ping()
    await portal.ping()
    return opened.mock.calls.splice(0).length
  }
  const echoBytes = async (bytes = BYTES): Promise<void> => {
    const value = Buffer.alloc(bytes, 'greenroom')
    expect(value.equals(await portal.run(echo<Buffer>, value))).toBe(true)
  }
  // The link is not measured yet, so the argument and the result each take a stream.
  expect(await streamsFor(echoBytes())).toBe(2)
  return { mesh, address, b, link, portal, streamsFor, echoBytes }
}

test('a fast link keeps values of under 1 MiB on the lane', async () => {
  const { streamsFor, echoBytes } = await connect(10_000)
  for (const bytes of [BYTES, 1_000_000, 1_040_000]) expect(await streamsFor(echoBytes(bytes))).toBe(0)
  for (const bytes of [1024 * 1024, 10_000_000]) expect(await streamsFor(echoBytes(bytes))).toBe(2)
})

test.each([
  { roundTripMs: 40, megabits: 1_000, bytes: BYTES, streams: 0 },
  { roundTripMs: 40, megabits: 1_000, bytes: 1_000_000, streams: 0 },
  { roundTripMs: 150, megabits: 1_000, bytes: BYTES, streams: 0 },
  { roundTripMs: 40, megabits: 20, bytes: BYTES, streams: 2 },
  { roundTripMs: 40, megabits: 100, bytes: 1_000_000, streams: 2 },
])(
  'at $megabits Mbit/s and $roundTripMs ms, an echo of $bytes bytes takes $streams streams',
  async ({ roundTripMs, megabits, bytes, streams }) => {
    const { streamsFor, echoBytes } = await connect(megabits, 'direct', roundTripMs)
    // The streams' limit has to grow first.
    for (let i = 0; i < 3; i++) await streamsFor(echoBytes(bytes))
    for (let i = 0; i < 3; i++) expect(await streamsFor(echoBytes(bytes))).toBe(streams)
  },
)

test.each([
  { probeWaitMs: Infinity, admitted: 2 },
  { probeWaitMs: 3_000, admitted: 1 },
])('while pings go unanswered, a window for one value admits $admitted', async ({ probeWaitMs, admitted }) => {
  let now = 0
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => now)
  const ping = vi.fn<() => Promise<void>>(() => new Promise(() => {}))
  const window = new LaneWindow({ roundTripMs: 40, bytesSent: 0, isFull: false }, ping, () => probeWaitMs)
  ping.mockResolvedValueOnce()
  const measured = window.onLane(BYTES, Promise.resolve())
  now += 45
  await measured
  const sentAt: number[] = []
  for (; now < 500; now += 5) {
    if (window.room() < BYTES) continue
    sentAt.push(now)
    void window.onLane(BYTES, Promise.resolve())
  }
  expect(sentAt).toEqual([45, 85].slice(0, admitted))
})

test('a link that carries probes keeps only what 1 Mbit/s would deliver in their time', async () => {
  const { mesh, streamsFor, echoBytes } = await connect(10_000)
  for (const { rpc } of mesh.actors) rpc.protectProbes(() => 3_000)
  expect(await streamsFor(echoBytes())).toBe(0)
  expect(await streamsFor(echoBytes(500_000))).toBe(2)
})

test('a slow link gives each large value a stream', async () => {
  const { streamsFor, echoBytes } = await connect(50)
  for (let i = 0; i < 3; i++) expect(await streamsFor(echoBytes())).toBe(2)
})

test.each(['direct', 'relayed'])('one value shows that a %s link has become slow, or fast again', async (route) => {
  const { link, streamsFor, echoBytes } = await connect(10_000, route)
  for (const [megabits, streams] of [
    [20, 2],
    [10_000, 0],
  ] as const) {
    link.megabits = megabits
    await streamsFor(echoBytes())
    expect(await streamsFor(echoBytes())).toBe(streams)
  }
})

test("a client's large arguments always take a stream, because its frames can time out", async () => {
  const { mesh, address, b } = await connect(10_000)
  await using client = await openClient('guest', (identity) => startCallingNetwork({ identity, secret: mesh.secret }))
  const portal = client.rpc.portal({ ...b.target, addresses: [address] })
  await portal.ping()
  const opened = vi.spyOn(await client.network.connect(b.id, []), 'newStream')
  for (let i = 0; i < 4; i++) await portal.run(secondArgument, Buffer.alloc(BYTES))
  expect(opened).toHaveBeenCalledTimes(4)
})

test('an old rate admits nothing', async () => {
  const { link, streamsFor, echoBytes } = await connect(10_000)
  link.skip(LANE_RATE_MS)
  expect(await streamsFor(echoBytes())).toBe(2)
})

test.each([400, 100_000])('at %i Mbit/s, the lane takes only its window of many values', async (megabits) => {
  const { portal, streamsFor, echoBytes } = await connect(megabits)
  await streamsFor(echoBytes())
  const window = Math.min(MAX_LANE_WINDOW_BYTES, megabits * 125 * (ROUND_TRIP_MS + LANE_DELAY_MS))
  const onLane = 30 - (await streamsFor(...Array.from({ length: 30 }, () => portal.run(giveBytes, BYTES))))
  expect(onLane).toBeGreaterThan(0)
  expect(onLane * BYTES).toBeLessThanOrEqual(window)
})

test.each([false, true])('calls may reuse a buffer while large values fill the lane (turns: %s)', async (hasTurns) => {
  const { portal } = await connect(10_000)
  const bytes = new Uint8Array(700_000)
  const fills = [1, 2, 3, 4, 5, 6]
  const calls: Promise<Uint8Array>[] = []
  for (const fill of fills) {
    calls.push(portal.run(echo<Uint8Array>, bytes.fill(fill)))
    if (hasTurns) await turn()
  }
  expect((await Promise.all(calls)).map((echoed) => echoed.at(-1))).toEqual(fills)
})

test('a cancel reaches a call right behind its large arguments', async () => {
  const { portal, streamsFor } = await connect(10_000)
  const controller = new AbortController()
  const call = portal.with({ signal: controller.signal }).run(hang, 'h'.repeat(BYTES))
  controller.abort()
  await expect(call).rejects.toBe(controller.signal.reason)
  expect(await streamsFor()).toBe(0)
  expect(events).toHaveLength(2)
})

test('a call whose large arguments have left on the lane may have run when its actor dies', async () => {
  const { b, portal } = await connect(10_000)
  const failure = portal.run(hang, 'h'.repeat(BYTES)).catch((error: unknown) => error)
  await b.die()
  expect(await failure).toMatchObject({ code: 'ACTOR_DIED', mayHaveRun: true })
})
