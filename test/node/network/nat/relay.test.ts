import { randomBytes } from 'node:crypto'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { type Network, startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import {
  isRelayed,
  isExternalAddress,
  relayAddress,
  relayedBy,
} from '../../../../node/network/connections/multiaddrs.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { within } from '../../../support/within.ts'

expectNothingLeft()

const PROTOCOL = '/greenroom-test/relay'
const secret = new Uint8Array(randomBytes(32))

async function host(
  options: { relays?: boolean; relay?: string; listen?: string[]; gossips?: boolean } = {},
): Promise<Network & AsyncDisposable> {
  const started = await startNetwork({ identity: await openIdentity(), secret, ...options })
  return Object.assign(started, { [Symbol.asyncDispose]: async () => await started.stop() })
}

describe('a root that relays', () => {
  // Security: Read relayed traffic
  test('sees only ciphertext of what it forwards', async () => {
    await using root = await host({ relays: true })
    const relay = relayAddress(root.addresses())!
    await using child = await host({ relay, listen: [], gossips: false })
    await using caller = await host()
    let received = ''
    await child.handle(PROTOCOL, (stream) =>
      stream.addEventListener('message', ({ data }) => {
        received += Buffer.from(data.subarray()).toString()
      }),
    )
    const connection = await caller.connect(child.peerId, [relayedBy(relay)])
    // The relay's own streams carry the bytes after it has removed its layer of encryption.
    const seen: Uint8Array[] = []
    for (const stream of (await root.connect(child.peerId, [])).streams) {
      const send = stream.send.bind(stream)
      stream.send = (data) => {
        seen.push(Buffer.from(data.subarray()))
        return send(data)
      }
    }
    const text = 'a confidential value '.repeat(100)
    ;(await connection.newStream(PROTOCOL)).send(Buffer.from(text))
    await eventually('it has arrived', () => received === text)
    const forwarded = Buffer.concat(seen)
    expect(forwarded.length).toBeGreaterThan(text.length)
    expect([forwarded.includes('confidential'), forwarded.includes(PROTOCOL)]).toEqual([false, false])
  })

  test('forwards connections without data limits, and both ends authenticate each other', async () => {
    await using root = await host({ relays: true })
    const relay = relayAddress(root.addresses())!
    // only there, as if its own port were closed; actors below a root do not gossip
    await using child = await host({ relay, listen: [], gossips: false })
    await using caller = await host()
    const received = Promise.withResolvers<{ bytes: number; peer: string }>()
    await child.handle(PROTOCOL, (stream, peer) => {
      let bytes = 0
      stream.addEventListener('message', ({ data }) => {
        bytes += data.byteLength
      })
      stream.addEventListener('remoteCloseWrite', () => received.resolve({ bytes, peer }))
    })
    const connection = await caller.connect(child.peerId, [relayedBy(relay)])
    expect(connection.remotePeer.toString()).toBe(child.peerId)
    expect(isRelayed(connection.remoteAddr.toString())).toBe(true)
    const stream = await connection.newStream(PROTOCOL)
    // a stranger's connection would end after 128 KiB
    const pieces = 64
    for (let i = 0; i < pieces; i++) if (!stream.send(new Uint8Array(64 * 1024))) await within('room', stream.onDrain())
    await stream.close()
    expect(await within('all of it', received.promise)).toEqual({ bytes: pieces * 64 * 1024, peer: caller.peerId })
  })

  test('does not retain forwarded bytes', async () => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const held = (): number => {
      collect()
      collect()
      return process.memoryUsage().arrayBuffers
    }
    await using root = await host({ relays: true })
    const relay = relayAddress(root.addresses())!
    await using child = await host({ relay, listen: [], gossips: false })
    await using caller = await host()
    let received = 0
    await child.handle(PROTOCOL, (inbound) =>
      inbound.addEventListener('message', ({ data }) => {
        received += data.byteLength
      }),
    )
    const stream = await (await caller.connect(child.peerId, [relayedBy(relay)])).newStream(PROTOCOL)
    const before = held()
    for (let sent = 1; sent <= 20; sent++) {
      stream.send(new Uint8Array(1e6))
      await eventually('it has arrived', () => received === sent * 1e6)
    }
    expect(held() - before).toBeLessThan(received / 4)
  })

  test('cannot reach a peer without a reservation', async () => {
    await using root = await host({ relays: true })
    await using child = await host()
    await using caller = await host()
    await expect(caller.connect(child.peerId, [relayedBy(relayAddress(root.addresses())!)])).rejects.toThrow(/./)
    expect(caller.isConnected(child.peerId)).toBe(false)
  })

  test('also serves peers that are connected to it only through another relay', async () => {
    await using root = await host({ relays: true })
    await using other = await host({ relays: true })
    await using child = await host({ relay: relayAddress(root.addresses())!, listen: [], gossips: false })
    await using caller = await host({ relay: relayAddress(other.addresses())!, listen: [] })
    await root.connect(caller.peerId, [relayedBy(relayAddress(other.addresses())!)])
    await eventually('both know', () => caller.isConnected(root.peerId))
    const connection = await caller.connect(child.peerId, [relayedBy(relayAddress(root.addresses())!)])
    expect(connection.remotePeer.toString()).toBe(child.peerId)
  })

  test('a host that does not relay refuses at once', async () => {
    await using root = await host()
    const relay = relayAddress(root.addresses())!
    await using child = await host({ relay })
    await expect(child.listenAt(relay)).rejects.toThrow(/no reservation at relay .*could not negotiate/)
  })
})

test.each([
  ['/ip4/192.0.2.7/tcp/1', true],
  ['/dns4/example.org/tcp/1', true],
  ['/ip6/2001:db8::1/tcp/1', true],
  ['/ip4/127.0.0.1/tcp/1', false],
  ['/ip6/::1/tcp/1', false],
  ['/ip6/fe80::1/tcp/1', false],
  ['/ip4/169.254.1.1/tcp/1', false],
  ['/unix/x', false],
  ['/ip4/127.0.0.1/tcp/1/p2p/12D3/p2p-circuit', false],
])('whether %s leads outside of this host: %s', (address, outside) => {
  expect(isExternalAddress(address)).toBe(outside)
})

test('an actor dials its relay over loopback if the relay listens there', () => {
  const [unix, lan, loopback] = ['/unix/x/p2p/a', '/ip4/192.0.2.7/tcp/1/p2p/a', '/ip4/127.0.0.1/tcp/1/p2p/a']
  expect(relayAddress([unix, lan, loopback])).toBe(loopback)
  expect(relayAddress([unix, lan])).toBe(lan)
  expect(relayAddress([unix])).toBeUndefined()
})
