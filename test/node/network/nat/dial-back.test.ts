import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { lpStream, streamPair } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { afterEach, expect, test, vi } from 'vitest'
import { peerIdFromString } from '@libp2p/peer-id'
import {
  DIAL_BACK_MS,
  serveDialBack,
  DialBackClient,
  MAX_DIAL_BACK_ADDRESSES,
  MAX_DIALLED_BACK,
  MAX_FOUND_AGE_MS,
} from '../../../../node/network/nat/dial-back.ts'
import type { Libp2pComponents } from '../../../../node/network/connections/dialling.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { withLoopTimeout } from '../../../../node/scopes/loop-timer.ts'
import { eventually } from '../../../support/eventually.ts'

/** Those of this machine, which has a container. */
const interfaces = vi.hoisted(
  () =>
    new Map([
      ['10.0.0.1', 'eth0'],
      ['172.17.0.1', 'docker0'],
    ]),
)
vi.mock('../../../../node/network/connections/local-interfaces.ts', async (original) => ({
  ...(await original<object>()),
  localInterfaces: () => interfaces,
  interfacesFingerprint: () => [...interfaces.keys()].join(),
}))

vi.mock('../../../../node/scopes/loop-timer.ts', async (original) => {
  const real = await original<{ withLoopTimeout: typeof withLoopTimeout }>()
  return { ...real, withLoopTimeout: vi.fn(real.withLoopTimeout) }
})

afterEach(() => void vi.mocked(withLoopTimeout).mockReset())
afterEach(() => void vi.restoreAllMocks())

/** Lets DIAL_BACK_MS pass in a moment. */
function hurry(): void {
  vi.mocked(withLoopTimeout).mockImplementation((ms, work) => work(AbortSignal.timeout(ms === DIAL_BACK_MS ? 100 : ms)))
}

type Handler = (stream: Stream, connection: Connection) => void
/** Gives the address that the relay has at its end of the connection, if that is to be known. */
type Dial = (address: string, signal: AbortSignal) => Promise<string | void>

const peerIds = await Promise.all(
  Array.from({ length: MAX_DIALLED_BACK + 1 }, async () => (await openIdentity()).peerId),
)
const [relay, member] = peerIds as [string, string]

/** A relay at some addresses, whose connections a test makes; gives what takes a stream to it. */
async function relaying(
  dial: Dial,
  own: readonly string[] = [PRIVATE],
  listening: readonly string[] = own,
): Promise<Handler> {
  const handlers: Handler[] = []
  const node = {
    getMultiaddrs: () => own.map((address) => multiaddr(`${address}/p2p/${relay}`)),
    handle: async (_: string, handler: Handler) => void handlers.push(handler),
  } as unknown as Libp2p
  const transportManager = {
    dial: async (address: Multiaddr, { signal }: { signal: AbortSignal }) => {
      const localAddress = await dial(address.toString(), signal)
      return { abort: () => {}, maConn: { socket: { localAddress } } }
    },
    getListeners: () => [{ getAddrs: () => listening.map((address) => multiaddr(address)) }],
  }
  await serveDialBack(
    node,
    { addressManager, transportManager } as unknown as Libp2pComponents,
    new AbortController().signal,
  )
  return handlers[0]!
}

/** A member that listens at some addresses and is seen at another one. */
function asking(handler: Handler, told: readonly string[], seen: string, peer = member) {
  const node = {
    peerId: peer,
    getMultiaddrs: () => told.map((address) => multiaddr(`${address}/p2p/${peer}`)),
  } as unknown as Libp2p
  const remoteAddr = multiaddr(`${seen}/p2p/${peer}`)
  const connection = {
    remotePeer: peerIdFromString(relay),
    newStream: async () => {
      const [near, far] = await streamPair()
      handler(far, { remotePeer: peerIdFromString(peer), remoteAddr } as unknown as Connection)
      return near
    },
  } as unknown as Connection
  const dialledBack = new DialBackClient(node, { addressManager } as unknown as Libp2pComponents)
  return {
    ask: async () => await dialledBack.by(connection, AbortSignal.timeout(30_000)),
    found: () => dialledBack.found,
  }
}

const addressManager = { getAddressesWithMetadata: () => [] }
const PRIVATE = '/ip4/10.0.0.1/tcp/4001'
const PUBLIC = '/ip4/1.0.0.1/tcp/4001'
const INSIDE = '/ip4/192.168.1.2/tcp/4001'
const OUTSIDE = '/ip4/1.2.3.4/tcp/4001'

test('an address that a relay’s dial-back discovers is announced while it stays reachable', async () => {
  hurry()
  const open = new Set([OUTSIDE])
  const handler = await relaying(
    async (address) => {
      if (!open.has(address.replace(/\/p2p.*/, ''))) throw new Error('connect ECONNREFUSED')
    },
    [PUBLIC],
  )
  const { ask, found } = asking(handler, [INSIDE], '/ip4/1.2.3.4/tcp/50000')
  expect(await ask()).toBe(true)
  expect(found()).toEqual([`${OUTSIDE}/p2p/${member}`])
  interfaces.set('10.0.0.2', 'wlan0')
  expect(found()).toEqual([])
  interfaces.delete('10.0.0.2')
  await eventually('it is found again', async () => await ask().catch(() => false))
  expect(found()).toHaveLength(1)
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + MAX_FOUND_AGE_MS + 1)
  expect(found()).toEqual([])
  await eventually('it is found again', async () => await ask().catch(() => false))
  open.clear()
  await eventually('it may ask again', async () => !(await ask().catch(() => true)))
  expect(found()).toEqual([])
})

test('a dial-back over a private network does not prove reachability from outside', async () => {
  hurry()
  const dial = async (): Promise<void> => {}
  for (const [own, reached] of [
    [[PRIVATE], true],
    [[PRIVATE, PUBLIC], false],
    [[PRIVATE, '/ip6/2001:db8::1/tcp/4001'], true],
    [['/ip6/2a00::1/tcp/4001'], false],
    [[PRIVATE, '/dns4/relay.example.org/tcp/4001'], false],
  ] as const) {
    const { ask } = asking(await relaying(dial, own), [INSIDE], '/ip4/192.168.1.2/tcp/50000')
    expect({ own, reached: await ask() }).toEqual({ own, reached })
  }
})

test('a relay that announces only a DNS name still dials back', async () => {
  const handler = await relaying(async () => {}, ['/dns4/relay.example.org/tcp/4001'], ['/ip4/10.0.0.1/tcp/4001'])
  expect(await asking(handler, [INSIDE], '/ip4/1.2.3.4/tcp/50000').ask()).toBe(true)
})

test('addresses that only the relay can reach do not count: its own and its containers’', async () => {
  hurry()
  const dialled: string[] = []
  const handler = await relaying(async (address) => {
    dialled.push(address.replace(/\/p2p.*/, ''))
    return address.startsWith('/ip4/172.') ? '172.17.0.1' : '10.0.0.1'
  })
  const container = '/ip4/172.17.0.2/tcp/4001'
  expect(await asking(handler, [PRIVATE, container], '/ip4/172.17.0.2/tcp/50000').ask()).toBe(false)
  expect(dialled).toEqual([container])
  expect(await asking(handler, [INSIDE], INSIDE, peerIds[2]).ask()).toBe(true)
})

// Security: Scan ports by dial-back
test('a failed dial-back is reported only after DIAL_BACK_MS, so timing reveals no open ports', async () => {
  const over = new AbortController()
  vi.mocked(withLoopTimeout).mockImplementation((ms, work) =>
    work(ms === DIAL_BACK_MS ? over.signal : new AbortController().signal),
  )
  let refused = 0
  const handler = await relaying(async () => {
    refused += 1
    throw new Error('connect ECONNREFUSED')
  })
  let answer: boolean | undefined
  const asked = asking(handler, [INSIDE], INSIDE)
  const answered = asked.ask().then((reached) => {
    answer = reached
    return reached
  })
  await eventually('it was refused', () => refused === 1)
  await expect(asked.ask()).rejects.toThrow(/./)
  expect(answer).toBeUndefined()
  over.abort(new Error('it is over'))
  expect(await answered).toBe(false)
  expect(refused).toBe(1)
})

// Security: Aim dial-back at a third party
test('a relay dials only a few ports, on other machines, and verifies the member’s identity', async () => {
  hurry()
  const dialled: string[] = []
  const handler = await relaying(async (address) => {
    dialled.push(address)
    throw new Error('connect ECONNREFUSED')
  })
  const ports = Array.from({ length: MAX_DIAL_BACK_ADDRESSES + 4 }, (_, i) => `/ip4/198.51.100.9/tcp/${i + 1}`)
  const [near, far] = await streamPair()
  handler(far, { remotePeer: peerIdFromString(member), remoteAddr: multiaddr(OUTSIDE) } as unknown as Connection)
  const none = [
    '/dns4/example.org/tcp/80',
    '/ip4/127.0.0.1/tcp/22',
    '/ip4/0.0.0.0/tcp/22',
    '/ip6/::ffff:7f00:1/tcp/22',
    '/ip6/0:0:0:0:0:0:0:1/tcp/22',
    '/ip4/999.0.0.1/tcp/1',
  ]
  await lpStream(near).write(Buffer.from([...none, '/unix/x', 'nonsense', '', ...ports].join('\n')))
  expect((await lpStream(near).read()).byteLength).toBe(0)
  expect(dialled).toHaveLength(2 * MAX_DIAL_BACK_ADDRESSES)
  // a router that passes on a port is more likely than a member in the network of the relay
  expect(dialled[0]).toBe(`/ip4/1.2.3.4/tcp/1/p2p/${member}`)
  for (const address of dialled)
    expect(address).toMatch(new RegExp(`^/ip4/(198.51.100.9|1.2.3.4)/tcp/\\d/p2p/${member}$`))
})

test(`a silent dial-back times out after DIAL_BACK_MS (${DIAL_BACK_MS} ms), and MAX_DIALLED_BACK (${MAX_DIALLED_BACK}) run at a time`, async () => {
  const late = new AbortController()
  vi.mocked(withLoopTimeout).mockImplementation((ms, work) =>
    work(ms === DIAL_BACK_MS ? late.signal : new AbortController().signal),
  )
  let dials = 0
  const handler = await relaying(async (_, signal) => {
    dials += 1
    await new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)))
  })
  const asked = peerIds
    .slice(0, MAX_DIALLED_BACK)
    .map(async (peer) => await asking(handler, [INSIDE], INSIDE, peer).ask())
  await eventually('all are tried', () => dials === MAX_DIALLED_BACK)
  await expect(asking(handler, [INSIDE], INSIDE, peerIds.at(-1)).ask()).rejects.toThrow(/./)
  late.abort(new Error('it is late'))
  expect(new Set(await Promise.all(asked))).toEqual(new Set([false]))
})

// Security: Report a false address as a relay
test('a relay’s answer that is no IP address and port is not announced', async () => {
  for (const answer of ['/dns4/example.org/tcp/80', '/unix/x', 'nonsense']) {
    const { ask, found } = asking((far) => void lpStream(far).write(Buffer.from(answer)), [INSIDE], OUTSIDE)
    await expect(ask()).rejects.toThrow(/./)
    expect(found()).toEqual([])
  }
})
