// Each listener runs in a process with a heap of 256 MiB, gets floods of input, and must go on serving.
import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Connection, Stream } from '@libp2p/interface'
import { describe, expect, onTestFinished, test } from 'vitest'
import { joinKeyOf } from '../../discovery/admission/invitation-format.ts'
import { secretHere } from '../../discovery/admission/stored-mesh.ts'
import { joinMesh, waitForActor } from '../../index.ts'
import { startCallingNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { requestJoin } from '../../node/network/security/join-endpoint.ts'
import { encode } from '../../rpc/codec/codec.ts'
import { Encoded } from '../../rpc/codec/value-writer.ts'
import { gatewayIdOf, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { greet, GUEST_PROTOCOL } from '../../rpc/guest/guest-protocol.ts'
import { CALL, DESCRIBE, HELLO, ITEM, LANE_PROTOCOL, STREAM_PROTOCOL } from '../../rpc/wire/protocol.ts'
import { libp2pWire } from '../../rpc/wire/wire.ts'
import { makeNetwork, whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { framed, withLength } from './fixtures/frames.ts'
import { type CappedShop, repeated, startCapped, startCappedShop } from './fixtures/heap-cap.ts'
import { EMPTY_MAP, fractions, MANY_HOLES, MIB, records, SLOW, testGatewayValues } from './fixtures/huge-values.ts'

useRuntimeDir()

const COMMAND = new URL('../../cli/index.ts', import.meta.url)
function open(port: number | string): Socket {
  const socket = connect(Number(port), '127.0.0.1').on('error', () => {})
  onTestFinished(() => void socket.destroy())
  return socket
}

/** Sends the same bytes on many connections, reads nothing back, and waits until they are written or refused. */
async function flood(port: number | string, connections: number, bytes: Uint8Array): Promise<void> {
  const sockets = Array.from({ length: connections }, () => open(port))
  await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.write(bytes, resolve))))
  await Promise.all(sockets.map((socket) => new Promise<void>((resolve) => socket.resume().end(resolve))))
}

async function floodHttp(url: URL, path: string): Promise<void> {
  const request = `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`
  await flood(url.port, 250, Buffer.alloc(request.length * 20_000, request))
  await flood(url.port, 16, Buffer.from(`GET / HTTP/1.1\r\nHost: ${'x'.repeat(8 * MIB)}`))
  await flood(url.port, 16, randomBytes(8 * MIB))
}

async function dial(guest: string): Promise<Connection> {
  const invitation = readGuestInvitation(guest)
  const network = await startCallingNetwork({ identity: await openIdentity(), secret: invitation.key })
  onTestFinished(() => network.stop())
  return await network.connect(gatewayIdOf(invitation), invitation.addresses)
}

async function admitted(guest: string): Promise<Connection> {
  const connection = await dial(guest)
  await greet(libp2pWire(await connection.newStream(GUEST_PROTOCOL)), readGuestInvitation(guest), 'raw')
  return connection
}

/** Resolves when the frames are written, or the stream is closed. */
async function write(stream: Stream, frames: Uint8Array): Promise<void> {
  if (stream.status === 'open' && !stream.send(frames))
    await Promise.race([once(stream, 'drain'), once(stream, 'close')])
}

function callFrames(from: number, count: number, name: string, args: unknown[], kind = 'value', ...rest: unknown[]) {
  return framed(
    ...Array.from({ length: count }, (_, i) => [CALL, from + i, `shop#${name}@name:shop`, args, 0, kind, ...rest]),
  )
}

const portOf = (address: string): string => /\/tcp\/(\d+)/.exec(address)![1]!

describe.each(['127.0.0.1:0', 'ws://127.0.0.1:0'])('a gateway at %s', (address) => {
  // The release tier has these for TCP.
  if (address.startsWith('ws:')) testGatewayValues(address)

  test('survives frames that no client of ours would send', SLOW, async () => {
    await using root = await startCappedShop(address)
    const invitation = readGuestInvitation(root.guest)
    const greeting = await (await dial(root.guest)).newStream(GUEST_PROTOCOL)
    greeting.send(withLength(MANY_HOLES))
    await eventually('the greeting is refused', () => greeting.status !== 'open')

    const connection = await admitted(root.guest)
    // Streams that no call claims, each with a full window.
    for (let id = 0; id < 200; id++) {
      const item = [ITEM, new Encoded(repeated(EMPTY_MAP, 100))]
      const stream = await connection.newStream(STREAM_PROTOCOL, { maxOutboundStreams: 256 })
      stream.send(framed([HELLO, id], ...Array.from({ length: 1_000 }, () => item)))
    }
    // Refusals that are never read.
    const lane = await connection.newStream(LANE_PROTOCOL)
    lane.pause()
    lane.send(framed([CALL, 1_000, 'shop#size', [new Encoded(MANY_HOLES)], 0, 'value']))
    for (let id = 1_001; id < 300_000 && lane.status === 'open'; id += 1_000)
      await write(lane, callFrames(id, 1_000, 'restock', []))
    await eventually('the lane is closed', () => lane.status !== 'open', 60_000)
    await flood(portOf(invitation.addresses[0]!), 16, randomBytes(8 * MIB))
    await floodHttp(new URL(`http://127.0.0.1:${portOf(invitation.addresses[0]!)}`), '/')

    await using _guest = await joinMesh({ join: root.guest })
    expect(await (await waitForActor('shop')).call('shop#price')).toBe(10)
  })
})

describe('a gateway with one greedy invitation', () => {
  async function expectOthersServed(root: CappedShop): Promise<void> {
    await using _guest = await joinMesh({ join: root.otherGuest })
    expect(await (await waitForActor('shop')).call('shop#size', records(10_000))).toBe(10_000)
  }

  test('survives results that are never read', SLOW, async () => {
    await using root = await startCappedShop()
    const lane = await (await admitted(root.guest)).newStream(LANE_PROTOCOL)
    lane.pause()
    await write(lane, callFrames(1, 64, 'maps', []))
    await using _member = await joinMesh({ mesh: 'market', profile: 'wan' })
    const shop = await waitForActor('shop')
    const served = async () => (await shop.stats()).functions.find(({ id }) => id === 'shop#maps')?.succeeded
    await eventually('all calls have run', async () => (await served()) === 64, 60_000)
    expect(await shop.call('shop#price')).toBe(10)
  })

  test.each([
    ['stream items', 'mapItems', 'stream'],
    ['messages', 'mapMessages', 'context'],
  ])('survives %s that are never read', SLOW, async (_, name, kind) => {
    await using root = await startCappedShop()
    const connection = await admitted(root.guest)
    const lane = await connection.newStream(LANE_PROTOCOL)
    for (let id = 1; id <= 32; id++) {
      await write(lane, callFrames(id, 1, name, [], kind))
      const stream = await connection.newStream(STREAM_PROTOCOL)
      stream.send(framed([HELLO, id]))
      await Promise.race([once(stream, 'message'), once(stream, 'close')])
    }
    await expectOthersServed(root)
  })

  test.each([
    ['tiny calls', callFrames(1, 8_000, 'price', [])],
    ['calls whose streams never come', callFrames(1, 8_000, 'repeat', [], 'stream')],
    ['calls with padded fields', callFrames(1, 10, 'repeat', [], 'stream', [], 'x'.repeat(900_000))],
  ])('survives many lanes full of %s', SLOW, async (_, frames) => {
    await using root = await startCappedShop()
    const lanes: Stream[] = []
    for (let i = 0; i < 8; i++) {
      const connection = await admitted(root.guest)
      for (let j = 0; j < 8; j++) lanes.push(await connection.newStream(LANE_PROTOCOL))
    }
    // The reply to the last frame shows that the gateway has read the others.
    const last = framed([DESCRIBE, 0xabcdef])
    const fill = async (lane: Stream): Promise<void> => {
      let isRead = false
      lane.addEventListener('message', ({ data }) => {
        isRead ||= Buffer.from(data.subarray()).includes(last.subarray(-5))
      })
      await write(lane, Buffer.concat([frames, last]))
      await eventually('the lane is read or closed', () => isRead || lane.status !== 'open', 120_000)
    }
    await Promise.all(lanes.map(fill))
    await expectOthersServed(root)
  })

  test("keeps heap for other invitations' values", SLOW, async () => {
    await using root = await startCappedShop()
    const lane = await (await admitted(root.guest)).newStream(LANE_PROTOCOL)
    const refusal = once(lane, 'message')
    await write(lane, callFrames(1, 500, 'hold', ['x'.repeat(200_000)]))
    await refusal
    await expectOthersServed(root)
  })
})

describe('the ports of the mesh', () => {
  const join = () => joinMesh({ mesh: 'market', profile: 'wan' })

  test('carry honest values that fill most of the heap together', SLOW, async () => {
    await using _root = await startCappedShop()
    await using _member = await join()
    const shop = await waitForActor('shop')
    for (const value of [records(120_000), fractions(600_000), 'é'.repeat(7 * MIB), 'x'.repeat(14 * MIB)]) {
      const calls = Array.from({ length: 10 }, () => shop.call('shop#meet', value, 10))
      expect(new Set(await Promise.all(calls))).toEqual(new Set([value.length]))
    }
    expect(await shop.call('shop#size', records(1_200_000))).toBe(1_200_000)
  })

  test('survive padded discovery messages that wait for their turn', SLOW, async () => {
    await using root = await startCappedShop()
    const padding = new Encoded(repeated(EMPTY_MAP, 20_000))
    const frames = framed(...Array.from({ length: 400 }, () => ({ type: 'facts', facts: [], claim: null, padding })))
    await using _member = await join()
    const shop = await waitForActor('shop')
    const secret = (await secretHere('market'))!
    const send = async (): Promise<void> => {
      const network = await startCallingNetwork({ identity: await openIdentity(), secret })
      onTestFinished(() => network.stop())
      await write(await (await network.connect(shop.id, root.addresses)).newStream('/greenroom/discovery/1'), frames)
    }
    await Promise.all(Array.from({ length: 4 }, send))
    expect(await shop.call('shop#price')).toBe(10)
  })

  test('survive outsiders, also at the join endpoint', SLOW, async () => {
    await using root = await startCappedShop()
    const addresses = root.addresses.filter((address) => /tcp\/\d+\/p2p/.test(address))
    const key = joinKeyOf((await secretHere('market'))!)
    const ask = async (question: Uint8Array) => await requestJoin(addresses, await openIdentity(), key, question)
    expect(String(Buffer.from(await ask(encode(['renew', 'other']))))).toContain('refused')
    for (const { status } of await Promise.allSettled(Array.from({ length: 8 }, () => ask(MANY_HOLES))))
      expect(status).toBe('rejected')
    const ports = new Set(root.addresses.filter((address) => address.includes('/tcp/')).map(portOf))
    expect(ports.size).toBeGreaterThanOrEqual(3)
    for (const port of ports) await floodHttp(new URL(`http://127.0.0.1:${port}`), '/')
    await using _member = await join()
    expect(await (await waitForActor('shop')).call('shop#price')).toBe(10)
  })
})

describe('HTTP', () => {
  const statusOf = async (url: URL) => (await fetch(url).catch(() => undefined))?.status

  test('the metrics endpoint survives floods of requests', SLOW, async () => {
    await using root = await startCappedShop()
    const url = new URL(root.metricsUrl)
    await floodHttp(url, '/metrics')
    await eventually('a scrape succeeds', async () => (await statusOf(url)) === 200, 30_000)
  })

  test('the dashboard survives floods of requests, and a huge body', SLOW, async () => {
    await using peer = await startCapped(COMMAND, ['up', '--mesh', 'market', '--dashboard', ':0'])
    const url = new URL(/http:\S+/.exec(await peer.waitForLine('the dashboard is at', 60_000))![0])
    const headers = { authorization: url.hash.replace('#token=', 'Bearer ') }
    const body = `[${'{},'.repeat(20_000_000)}{}]`
    expect((await fetch(new URL('/why', url), { method: 'POST', headers, body })).status).toBe(413)
    await floodHttp(url, '/')
    await eventually('the page loads', async () => (await statusOf(url)) === 200, 30_000)
  })

  test('attach survives floods of requests and of upgrades', SLOW, async () => {
    await using _root = await startCappedShop()
    const flags = ['-m', 'market', '--json']
    await using attach = await startCapped(COMMAND, ['attach', 'shop', ...flags])
    const { address } = JSON.parse(await attach.waitForLine('"address"', 60_000)) as { address: string }
    const url = new URL(`http://${address}/json`)
    await floodHttp(url, '/json')
    const upgrade = 'GET /wrong HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
    await flood(url.port, 100, Buffer.concat([Buffer.from(upgrade), randomBytes(8 * MIB)]))
    await eventually('it answers', async () => (await statusOf(url)) === 404, 30_000)
  })
})

test.skipIf(whyNoNetwork() !== undefined)('the mDNS socket survives packets that expand', SLOW, async () => {
  using network = makeNetwork(1, 'switched')
  const { command } = network.hosts[0]!
  await using peer = await startCapped(COMMAND, ['up', '--mesh', 'market', '--mdns'], command)
  await peer.waitForLine('market', 60_000)
  await using sender = await startProgram(new URL('fixtures/mdns-flood.ts', import.meta.url), { command })
  expect(await sender.waitForLine('they were', 300_000)).toBe('they were read')
  peer.kill('SIGTERM')
  expect(await peer.waitForExit(20_000)).toEqual({ code: 143, signal: null })
})

describe('the nanomsg bridge', () => {
  async function ask(url: string, body: Buffer): Promise<string> {
    const socket = open(new URL(url).port)
    const head = Buffer.from('0053500000300000'.padEnd(40, '0'), 'hex')
    head.writeUInt32BE(body.length + 4, 12)
    head.writeUInt32BE(randomInt(2 ** 31, 2 ** 32), 16)
    socket.write(Buffer.concat([head, body]))
    let reply = Buffer.alloc(0)
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      reply = Buffer.concat([reply, chunk])
      if (reply.length >= 16 && reply.length === 16 + reply.readUInt32BE(12)) break
    }
    return reply.toString('latin1', 20)
  }
  const json = (name: string, value: string) =>
    Buffer.from(`{"args":[${value}],"actor":"shop","function":"shop#${name}"}`)
  const msgpack = (name: string, value: Uint8Array) =>
    Buffer.from(
      encode(new Map(Object.entries({ args: [new Encoded(value)], actor: 'shop', function: `shop#${name}` }))),
    )
  const list = (item: string, count: number) => `[${`${item},`.repeat(count - 1)}${item}]`

  test('refuses huge requests in JSON and msgpack, and carries large honest ones', SLOW, async () => {
    await using _root = await startCappedShop()
    const rights = ['size', 'hold', 'price'].flatMap((name) => ['--can', `call shop#${name}`])
    const flags = ['-m', 'market', '--profile', 'wan', '--json', '--timeout', '60s', '--rep', 'tcp://127.0.0.1:0']
    await using bridge = await startCapped(COMMAND, ['nng', ...flags, ...rights])
    const { rep } = JSON.parse(await bridge.waitForLine('"can"', 60_000)) as { rep: string }
    const requests = (name: string) => [
      json(name, list('{}', 10_000_000)),
      json(name, list('{"1000":0}', 2_000_000)),
      json(name, `${'['.repeat(10_000_000)}${']'.repeat(10_000_000)}`),
      json(name, list('1e9', 15_000_000)),
      msgpack(name, repeated(EMPTY_MAP, 20_000_000)),
      msgpack(name, repeated(Buffer.from('81a43130303000', 'hex'), 100_000)),
      msgpack(name, repeated(Buffer.from('c400', 'hex'), 5_000_000)),
    ]
    for (const request of requests('restock')) expect(await ask(rep, request)).toContain('NOT_GRANTED')
    for (const request of requests('size')) expect(await ask(rep, request)).toContain('MAX_HEAP_SHARE')
    const distinctKeys = Array.from({ length: 600_000 }, (_, i) => `{"k${i}":0}`).join()
    for (const value of [`[${distinctKeys}]`, list('1e0', 3_000_000), `[1234567890123456,${list('0', 5_000_000)}]`])
      expect(await ask(rep, json('size', value))).toMatch(/result|MAX_HEAP_SHARE/)

    expect(await ask(rep, json('size', JSON.stringify(records(200_000))))).toBe('{"result":200000}')
    expect(await ask(rep, json('size', JSON.stringify(fractions(1_000_000))))).toBe('{"result":1000000}')
    for (const value of [fractions(2_000_000), Buffer.alloc(63 * MIB)])
      expect(await ask(rep, msgpack('size', encode(value)))).toContain('result')

    const replies: string[] = []
    for (let i = 0; i < 64; i++)
      void ask(rep, msgpack('hold', repeated(EMPTY_MAP, 200_000))).then(
        (reply) => replies.push(reply),
        () => {},
      )
    await eventually('most requests are refused', () => replies.length > 32, 60_000)
    expect(replies[0]).toContain('MAX_HEAP_SHARE')
    expect(await ask(rep, json('price', ''))).toBe('{"result":10}')
  })
})
