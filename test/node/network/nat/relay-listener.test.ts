import { once } from 'node:events'
import { afterEach, expect, test, vi } from 'vitest'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { relayAddress } from '../../../../node/network/connections/multiaddrs.ts'
import { libp2pMetrics } from '../../../../telemetry/libp2p-metrics.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { expectRelayed, host } from './support/relayed.ts'

expectNothingLeft()
afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

const HOUR_MS = 3_600_000

test('a reservation ends with its holder', async () => {
  const metrics = libp2pMetrics()
  const held = async (): Promise<number> =>
    Number(/^\w+_server_reservations_total (\d+)/m.exec(await metrics.read())?.[1])
  await using root = await host({ relays: true, metrics: metrics.component })
  const relay = relayAddress(root.addresses())!
  await using staying = await host({ relay })
  await using ending = await host({ relay })
  expect(await held()).toBe(2)
  await ending.stop()
  await eventually('one is left', async () => (await held()) === 1)
  await expectRelayed(staying, relay)
})

test.each([0, 2])("a reservation that was renewed %i times outlasts libp2p's two hours", async (renewals) => {
  const timeout = AbortSignal.timeout.bind(AbortSignal)
  const expiries: AbortController[] = []
  vi.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => {
    if (ms !== 2 * HOUR_MS) return timeout(ms)
    expiries.push(new AbortController())
    return expiries.at(-1)!.signal
  })
  await using root = await host({ relays: true })
  const relay = relayAddress(root.addresses())!
  await using child = await host({ relay })
  for (let n = 0; n < renewals; n++) await child.listenAt(relay)
  expect(expiries).not.toEqual([])
  for (const expiry of expiries) expiry.abort()
  await expectRelayed(child, relay)
})

test.each([-3, 3])('a relay whose clock is off by %i hours still relays', async (hours) => {
  // The relay reads Date.now() and its client new Date().
  vi.spyOn(Date, 'now').mockImplementation(() => new Date().getTime() + hours * HOUR_MS)
  await using root = await host({ relays: true })
  const relay = relayAddress(root.addresses())!
  await using child = await host()
  await child.listenAt(relay)
  await expectRelayed(child, relay)
})

test('a reservation succeeds at a relay that failed earlier', async () => {
  const identity = await openIdentity()
  await using child = await host()
  await using before = await host({ identity })
  await expect(child.listenAt(relayAddress(before.addresses())!)).rejects.toThrow('could not negotiate')
  const connection = await child.connect(before.peerId, [])
  await Promise.all([once(connection, 'close'), before.stop()])
  await using after = await host({ identity, relays: true })
  const relay = relayAddress(after.addresses())!
  await child.listenAt(relay)
  await expectRelayed(child, relay)
})

test('a child can reserve over its unix socket to the root', async () => {
  await using root = await host({ relays: true })
  await using child = await host()
  await child.connect(root.peerId, root.addresses())
  const relay = relayAddress(root.addresses())!
  await child.listenAt(relay)
  await expectRelayed(child, relay)
})
