import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { lpStream, streamPair } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { afterEach, expect, test, vi } from 'vitest'
import { peerIdFromString } from '@libp2p/peer-id'
import type { Libp2pComponents } from '../../../../node/network/connections/dialling.ts'
import { HolePunching, MAX_PUNCHING, PUNCH_MS, PUNCH_PROTOCOL } from '../../../../node/network/nat/hole-punching.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { OBSERVED_ADDRESS_PROTOCOL } from '../../../../node/network/connections/duplicate-connections.ts'
import { MAX_SEEN_BYTES, serveObservedAddress } from '../../../../node/network/nat/observed-ports.ts'
import { eventually } from '../../../support/eventually.ts'

afterEach(() => void vi.useRealTimers())

type Handler = (stream: Stream, connection: Connection) => void
type DialOptions = Parameters<Libp2pComponents['transportManager']['dial']>[1]

const [one, two, relay] = (await Promise.all([openIdentity(), openIdentity(), openIdentity()])).map(
  ({ peerId }) => peerId,
) as [string, string, string]
const RELAY = `/ip4/198.51.100.1/tcp/4001/p2p/${relay}`

/** A libp2p that handles protocols, and nothing else. */
function handling(): { node: Libp2p; handlers: Map<string, Handler> } {
  const handlers = new Map<string, Handler>()
  const handle = async (protocol: string, handler: Handler): Promise<void> => void handlers.set(protocol, handler)
  return { node: { handle } as unknown as Libp2p, handlers }
}

const atRelay = handling()
await serveObservedAddress(atRelay.node)

/** One end, whose router gives it an address. */
class End implements Disposable {
  readonly #closing = new AbortController()
  readonly #handling = handling()
  readonly #punching: HolePunching
  readonly #ip: string
  /** Dials of the other end. */
  readonly dials: { to: string; options: DialOptions }[] = []
  /** Called with each of them; a router that lets nobody in throws. */
  onDial: (attempt: number) => Promise<void> | void = () => {}
  asked = 0

  constructor(ip: string) {
    this.#ip = ip
    const dial = async (address: Multiaddr, options: DialOptions): Promise<Connection> => {
      if (address.toString() === RELAY) return this.#toRelay(options)
      this.dials.push({ to: address.toString(), options })
      await this.onDial(this.dials.length)
      return {} as Connection
    }
    this.#punching = new HolePunching(
      this.#handling.node,
      { transportManager: { dial } } as unknown as Libp2pComponents,
      this.#closing.signal,
    )
  }

  /** Begins with a peer. @param arrive takes the far end of the stream over the relay */
  async begin(peer: string, arrive: (stream: Stream) => void): Promise<void> {
    const newStream = async (): Promise<Stream> => {
      const [near, far] = await streamPair()
      arrive(far)
      return near
    }
    await this.#punching.begin({ ...over(peer), newStream } as unknown as Connection)
  }

  /** What it does with a stream over the relay. */
  async answer(peer: string): Promise<(stream: Stream) => void> {
    await this.#punching.answer()
    return (stream) => this.#handling.handlers.get(PUNCH_PROTOCOL)!(stream, over(peer) as Connection)
  }

  [Symbol.dispose](): void {
    this.#closing.abort(new Error('the test is over'))
  }

  #toRelay({ localPort }: DialOptions): Connection {
    this.asked += 1
    const newStream = async (protocol: string): Promise<Stream> => {
      const [near, far] = await streamPair()
      const remoteAddr = multiaddr(`/ip4/${this.#ip}/tcp/${localPort}`)
      atRelay.handlers.get(protocol)!(far, { remoteAddr } as unknown as Connection)
      return near
    }
    return { newStream, abort: () => {} } as unknown as Connection
  }
}

function over(peer: string): Partial<Connection> {
  return { remotePeer: peerIdFromString(peer), remoteAddr: multiaddr(`${RELAY}/p2p-circuit/p2p/${peer}`) }
}

// Security: Aim hole punching at a third party
test('both ends dial each other’s observed address from their observed port, and only one is the initiator', async () => {
  using a = new End('203.0.113.1')
  using b = new End('203.0.113.2')
  await a.begin(two, await b.answer(one))
  await eventually('both have dialled', () => a.dials.length === 1 && b.dials.length === 1)
  const [fromA, fromB] = [a.dials[0]!, b.dials[0]!]
  expect(fromA.to).toBe(`/ip4/203.0.113.2/tcp/${fromB.options.localPort}/p2p/${two}`)
  expect(fromB.to).toBe(`/ip4/203.0.113.1/tcp/${fromA.options.localPort}/p2p/${one}`)
  expect([fromA.options.initiator, fromB.options.initiator]).toEqual([true, false])
})

// Security: Aim hole punching at a third party
test(`a refused dial is retried for at most PUNCH_MS (${PUNCH_MS} ms)`, async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true })
  using a = new End('203.0.113.1')
  using b = new End('203.0.113.2')
  const refuse = (): never => {
    throw new Error('connect ECONNREFUSED')
  }
  a.onDial = refuse
  b.onDial = refuse
  const done = a.begin(two, await b.answer(one))
  await eventually('both go on', () => a.dials.length > 2 && b.dials.length > 2)
  await vi.advanceTimersByTimeAsync(PUNCH_MS)
  vi.useRealTimers()
  await done
  const dials = a.dials.length
  await new Promise((resolve) => setTimeout(resolve, 400))
  expect(a.dials).toHaveLength(dials)
})

test(`at most MAX_PUNCHING (${MAX_PUNCHING}) punches run at a time, sharing one connection to the relay`, async () => {
  using a = new End('203.0.113.1')
  const others = await Promise.all(Array.from({ length: MAX_PUNCHING + 1 }, async () => (await openIdentity()).peerId))
  const heard = new Set<string>()
  for (const other of others)
    void a.begin(other, (far) => {
      const frames = lpStream(far, { maxDataLength: MAX_SEEN_BYTES })
      frames.read().then(
        () => heard.add(other),
        () => {},
      )
    })
  await eventually('all but one have heard where it is', () => heard.size === MAX_PUNCHING)
  expect(heard.has(others.at(-1)!)).toBe(false)
  expect(a.asked).toBe(1)
})

// Security: Aim hole punching at a third party
test.each(['/dns4/example.org/tcp/80', '/ip4/203.0.113.9/udp/53', '/unix/x', 'nonsense', ''])(
  'a peer that claims the address %j is not dialled',
  async (address) => {
    using a = new End('203.0.113.1')
    await a.begin(two, (far) => void lpStream(far).write(Buffer.from(address)))
    expect(a.dials).toEqual([])
  },
)

test('a relay reports only the address that it observes', async () => {
  const [near, far] = await streamPair()
  atRelay.handlers.get(OBSERVED_ADDRESS_PROTOCOL)!(far, {
    remoteAddr: multiaddr('/ip4/203.0.113.1/tcp/1'),
  } as unknown as Connection)
  expect(Buffer.from((await lpStream(near).read()).subarray()).toString()).toBe('/ip4/203.0.113.1/tcp/1')
})
