import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { redirectLogs } from '../../../../node/actor/log.ts'
import {
  DIAL_BACK_AGAIN_MS,
  MAX_RELAY_RETRY_MS,
  MAX_RELAYS,
  RELAY_RETRY_MS,
  RelayReservations,
} from '../../../../node/network/reservations/relay-reservations.ts'

/** Those of this machine, as a test says. */
const interfaces = vi.hoisted(() => new Map([['192.0.2.7', 'eth0']]))
vi.mock('../../../../node/network/connections/local-interfaces.ts', async (original) => ({
  ...(await original<object>()),
  interfacesFingerprint: () => [...interfaces.keys()].join(),
}))

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** An actor whose relays give it places, or not, as a test says. */
function actor(giving: Set<string>) {
  const places = new Set<string>()
  /** What relays find out that try to connect to it; others relay for nobody. */
  const reachedBy = new Map<string, boolean>()
  const asked: string[] = []
  let changed = (): void => {}
  const host = {
    peerId: 'self',
    addresses: () => [...places].map((relay) => `/ip4/192.0.2.1/tcp/1/p2p/${relay}/p2p-circuit/p2p/self`),
    reach: async () => await Promise.resolve({} as never),
    isReachedBy: async (address: string) => {
      const reached = reachedBy.get(address.split('/p2p/')[1] ?? '')
      if (reached === undefined) throw new Error('it relays for no members')
      return await Promise.resolve(reached)
    },
    listenAt: async (address: string) => {
      const relay = address.split('/p2p/')[1] ?? ''
      asked.push(relay)
      if (!giving.has(relay)) throw new Error('it relays for its own machine alone')
      places.add(relay)
      await Promise.resolve()
    },
    ends: {
      onListening: (listener: () => void) => {
        changed = listener
        return () => {
          changed = () => {}
        }
      },
    } as never,
  }
  const lose = (relay: string): void => {
    places.delete(relay)
    changed()
  }
  return { host, places, asked, lose, reachedBy }
}

const relays = ['r1', 'r2', 'r3', 'r4'].map((peerId) => ({ peerId, addrs: ['/ip4/192.0.2.1/tcp/1'] }))

test('reserves at up to MAX_RELAYS relays, and asks no others', async () => {
  const { host, places, asked } = actor(new Set(['r2', 'r3', 'r4']))
  const keeping = new RelayReservations(host, [{ peerId: 'self', addrs: ['/ip4/192.0.2.9/tcp/1'] }, ...relays])
  await keeping.first
  expect([...places]).toEqual(['r2', 'r3'])
  expect(places.size).toBe(MAX_RELAYS)
  expect(asked).toEqual(['r1', 'r2', 'r3'])
  keeping.close()
})

test('replaces a lost reservation at the same relay or another', async () => {
  const giving = new Set(['r1', 'r2', 'r4'])
  const { host, places, lose } = actor(giving)
  const keeping = new RelayReservations(host, relays)
  await keeping.first
  giving.delete('r1')
  lose('r1')
  await vi.advanceTimersByTimeAsync(2 * RELAY_RETRY_MS)
  expect([...places]).toEqual(['r2', 'r4'])
  keeping.close()
})

test('backs off from a relay that refuses, and stops asking after close', async () => {
  const { host, asked } = actor(new Set())
  const keeping = new RelayReservations(host, relays.slice(0, 1))
  await keeping.first
  await vi.advanceTimersByTimeAsync(10 * MAX_RELAY_RETRY_MS)
  expect(asked.length).toBeGreaterThan(10)
  expect(asked.length).toBeLessThan(40)
  keeping.close()
  const before = asked.length
  await vi.advanceTimersByTimeAsync(10 * MAX_RELAY_RETRY_MS)
  expect(asked).toHaveLength(before)
})

test('an actor that no relay accepts warns once', async ({ onTestFinished }) => {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  const keeping = new RelayReservations(actor(new Set()).host, relays)
  await vi.advanceTimersByTimeAsync(10 * MAX_RELAY_RETRY_MS)
  keeping.close()
  expect(lines).toEqual([expect.stringContaining('other hosts may not reach this actor')])
})

describe('reserving only where needed', () => {
  test('keeps existing reservations, at most MAX_RELAYS, when a relay returns', async () => {
    const giving = new Set(['r1', 'r2', 'r3'])
    const { host, places, lose, reachedBy } = actor(giving)
    for (const relay of giving) reachedBy.set(relay, false)
    const keeping = new RelayReservations(host, relays, true)
    await keeping.first
    giving.delete('r1')
    lose('r1')
    await vi.advanceTimersByTimeAsync(2 * RELAY_RETRY_MS)
    expect([...places]).toEqual(['r2', 'r3'])
    giving.add('r1')
    await vi.advanceTimersByTimeAsync(3 * DIAL_BACK_AGAIN_MS)
    expect([...places]).toEqual(['r2', 'r3'])
    keeping.close()
  })

  test('ignores a dial-back answer from before a network change', async () => {
    const { host, places } = actor(new Set(['r1']))
    const answers: ((reached: boolean) => void)[] = []
    const isReachedBy = async (): Promise<boolean> => await new Promise((resolve) => answers.push(resolve))
    const keeping = new RelayReservations({ ...host, isReachedBy }, relays.slice(0, 1), true)
    await vi.advanceTimersByTimeAsync(1)
    interfaces.set('192.168.7.7', 'eth0')
    keeping.moved()
    answers[0]?.(true)
    await vi.advanceTimersByTimeAsync(2 * RELAY_RETRY_MS)
    answers[1]?.(false)
    await keeping.first
    await vi.advanceTimersByTimeAsync(1)
    expect([...places]).toEqual(['r1'])
    keeping.close()
  })

  test('reserves at relays that cannot dial back', async () => {
    const { host, places, reachedBy } = actor(new Set(['r1', 'r2', 'r3']))
    reachedBy.set('r2', true).set('r3', false)
    const keeping = new RelayReservations(host, relays, true)
    await keeping.first
    expect([...places]).toEqual(['r3'])
    keeping.close()
  })

  test('repeats the dial-back every DIAL_BACK_AGAIN_MS', async () => {
    const { host, places, reachedBy } = actor(new Set(['r1', 'r2']))
    reachedBy.set('r1', true).set('r2', true)
    const keeping = new RelayReservations(host, relays.slice(0, 2), true)
    await keeping.first
    reachedBy.set('r2', false)
    await vi.advanceTimersByTimeAsync(0.4 * DIAL_BACK_AGAIN_MS)
    expect([...places]).toEqual([])
    await vi.advanceTimersByTimeAsync(1.2 * DIAL_BACK_AGAIN_MS)
    expect([...places]).toEqual(['r2'])
    keeping.close()
  })

  test('repeats the dial-back when local addresses change, but not when announced ones do', async () => {
    const { host, places, reachedBy } = actor(new Set(['r1']))
    reachedBy.set('r1', true)
    const keeping = new RelayReservations(host, relays.slice(0, 1), true)
    await keeping.first
    reachedBy.set('r1', false)
    keeping.moved()
    await vi.advanceTimersByTimeAsync(2 * RELAY_RETRY_MS)
    expect([...places]).toEqual([])
    interfaces.set('192.168.1.2', 'eth0')
    keeping.moved()
    await vi.advanceTimersByTimeAsync(2 * RELAY_RETRY_MS)
    expect([...places]).toEqual(['r1'])
    keeping.close()
  })
})
