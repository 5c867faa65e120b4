// Each listener runs in a process with a heap of 256 MiB, gets input that would expand beyond it, and must go on serving.
import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { joinKeyOf } from '../../discovery/admission/invitation-format.ts'
import { secretHere } from '../../discovery/admission/stored-mesh.ts'
import { joinMesh, NotGranted, type Portal, topic, waitForActor } from '../../index.ts'
import { startCallingHost } from '../../node/network/host.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { requestJoin } from '../../node/network/security/join-endpoint.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { OPEN_CONTEXT } from '../../rpc/caller/portal.ts'
import { encode } from '../../rpc/codec/codec.ts'
import { toGraph } from '../../rpc/codec/encode-graph.ts'
import { Encoded } from '../../rpc/codec/value-writer.ts'
import { gatewayIdOf, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { greet, GUEST_PROTOCOL } from '../../rpc/guest/guest-protocol.ts'
import { CALL, HELLO, ITEM, LANE_PROTOCOL, STREAM_PROTOCOL } from '../../rpc/wire/protocol.ts'
import { libp2pWire } from '../../rpc/wire/wire.ts'
import { eventually } from '../support/eventually.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { framed, withLength } from './fixtures/frames.ts'
import { emptyMaps, holes, repeated, startCapped, startCappedShop, TOO_LARGE } from './fixtures/heap-cap.ts'

useRuntimeDir()

const MIB = 1024 * 1024
const SLOW = { timeout: 600_000 }
const COMMAND = new URL('../../cli/index.ts', import.meta.url)
const EMPTY_MAP = Buffer.of(0x80)
/** 4 kB that would take 1.6 GB. */
const MANY_HOLES = repeated(encode(toGraph(holes(), 'holes', 2)), 200)

const records = (length: number): object[] => Array.from({ length }, (_, id) => ({ id, name: `n${id}`, price: id / 4 }))
const fractions = (length: number): number[] => Array.from({ length }, (_, i) => i + 0.5)

async function* items(...values: unknown[]): AsyncGenerator<unknown> {
  yield* values
}

/** A guest gets the gateway's errors as they are. */
async function causeOf(call: Promise<unknown>): Promise<unknown> {
  return await call.then(
    () => 'a result',
    (error: Error) => (error.name === 'RemoteActorError' ? error.cause : error),
  )
}

async function expectRefusals(shop: Portal): Promise<void> {
  const value = emptyMaps(2_000_000)
  expect(await causeOf(shop.call('shop#size', value))).toMatchObject(TOO_LARGE)
  expect(await causeOf(shop.stream('shop#repeat', value).next())).toMatchObject(TOO_LARGE)
  expect(await causeOf(shop.call('shop#count', items(1, value, 2)))).toMatchObject(TOO_LARGE)
  expect(await shop.call('shop#price')).toBe(10)
}

/** Starts more calls than the heap can hold. Some must be refused, and a cancel must free the memory of the others. */
async function expectSharedBudget(shop: Portal, value: unknown[], calls: number): Promise<void> {
  const stop = new AbortController()
  const held = shop.with({ signal: stop.signal })
  const outcomes: unknown[] = []
  const running = Array.from({ length: calls }, () =>
    causeOf(held.call('shop#hold', value)).then((o) => outcomes.push(o)),
  )
  await eventually('most calls are refused', () => outcomes.length > calls / 2, 120_000)
  for (const outcome of outcomes) expect(outcome).toMatchObject(TOO_LARGE)
  expect(await shop.call('shop#price')).toBe(10)
  stop.abort()
  await Promise.all(running)
  await eventually('there is room again', () => shop.call('shop#size', value).catch(() => false), 60_000)
}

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

const portOf = (address: string): string => /\/tcp\/(\d+)/.exec(address)![1]!

describe.each(['127.0.0.1:0', 'ws://127.0.0.1:0'])('a gateway at %s', (address) => {
  test('refuses huge values, one by one and many at once, and carries large honest ones', SLOW, async () => {
    await using root = await startCappedShop(address)
    await using _guest = await joinMesh({ join: root.guest })
    const shop = await waitForActor('shop')
    const value = emptyMaps(2_000_000)
    await expect(shop.call('shop#restock', value)).rejects.toThrow(NotGranted)
    await expect(shop.call('shop#restock', items(value))).rejects.toThrow(NotGranted)
    await expectRefusals(shop)
    await expectSharedBudget(shop, emptyMaps(50_000), 64)
    // A shared part makes the gateway send each value on as a graph.
    const shared = {}
    await expectSharedBudget(shop, [shared, shared, Array.from({ length: 10_000 }, () => ({}))], 128)
    await expect(shop.call('greenroom#publish', emptyMaps(100_000))).rejects.toMatchObject(TOO_LARGE)
    const batch = Buffer.concat([Buffer.of(0xdc, 0, 1), MANY_HOLES])
    expect(await causeOf(shop.call('greenroom#publish', [['news', batch]]))).toMatchObject(TOO_LARGE)
    for (const honest of [fractions(2_000_000), records(300_000), new Uint8Array(63 * MIB)])
      expect(await shop.call('shop#size', honest)).toBe(honest.length)
  })

  test('sends a large message to many subscriptions that are not read', SLOW, async () => {
    await using root = await startCappedShop(address)
    await using _guest = await joinMesh({ join: root.guest })
    const shop = await waitForActor('shop')
    const streams = Array.from({ length: 50 }, () => shop.stream('greenroom#subscribe', 'news'))
    await Promise.all(streams.map((stream) => stream.next()))
    await topic('news').publish(emptyMaps(200_000))
    await topic('news').flush()
    expect((await streams.at(-1)!.next()).value).toHaveProperty('0.length', 200_000)
    expect(await shop.call('shop#price')).toBe(10)
    await Promise.all(streams.map((stream) => stream.return()))
  })

  test('fails only the call whose result or item is too large for it', SLOW, async () => {
    await using root = await startCappedShop(address)
    await using _guest = await joinMesh({ join: root.guest })
    const shop = await waitForActor('shop')
    const stop = new AbortController()
    const other = shop
      .with({ signal: stop.signal })
      .call('shop#hold')
      .catch((error: unknown) => error)
    await expect(shop.call('shop#sparse')).rejects.toMatchObject(TOO_LARGE)
    await expect(shop.stream('shop#sparseItems').next()).rejects.toMatchObject(TOO_LARGE)
    stop.abort('it was still running')
    expect(await other).toBe('it was still running')
  })

  test('survives frames that no client of ours would send', SLOW, async () => {
    await using root = await startCappedShop(address)
    const invitation = readGuestInvitation(root.guest)
    const dial = async () => {
      const host = await startCallingHost({ identity: await openIdentity(), secret: invitation.key })
      onTestFinished(() => host.stop())
      return await host.connect(gatewayIdOf(invitation), invitation.addresses)
    }
    const greeting = await (await dial()).newStream(GUEST_PROTOCOL)
    greeting.send(withLength(MANY_HOLES))
    await eventually('the greeting is refused', () => greeting.status !== 'open')

    const connection = await dial()
    await greet(libp2pWire(await connection.newStream(GUEST_PROTOCOL)), invitation, 'raw')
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
    for (let id = 1_001; id < 300_000 && lane.status === 'open'; id += 1_000) {
      const calls = Array.from({ length: 1_000 }, (_, i) => [CALL, id + i, 'shop#restock', [], 0, 'value'])
      if (!lane.send(framed(...calls))) await Promise.race([once(lane, 'drain'), once(lane, 'close')])
    }
    await eventually('the lane is closed', () => lane.status !== 'open', 60_000)
    await flood(portOf(invitation.addresses[0]!), 16, randomBytes(8 * MIB))
    await floodHttp(new URL(`http://127.0.0.1:${portOf(invitation.addresses[0]!)}`), '/')

    await using _guest = await joinMesh({ join: root.guest })
    expect(await (await waitForActor('shop')).call('shop#price')).toBe(10)
  })
})

describe('the ports of the mesh', () => {
  const join = () => joinMesh({ mesh: 'market', profile: 'wan' })

  test("refuse a member's huge values, and carry large honest ones", SLOW, async () => {
    await using root = await startCappedShop()
    await using _member = await join()
    const shop = await waitForActor('shop')
    await expectRefusals(shop)
    await using context = await shop[OPEN_CONTEXT]('shop#relay', [])
    await causeOf(context.stream().send(emptyMaps(2_000_000)))
    expect(await causeOf(context.result())).toMatchObject(TOO_LARGE)
    await expectSharedBudget(shop, emptyMaps(100_000), 64)
    await expectSharedBudget(shop, ['x'.repeat(60_000), 'y'.repeat(60_000)], 4_000)
    const honest = [fractions(5_000_000), records(800_000), 'x'.repeat(63 * MIB), new Uint8Array(63 * MIB)]
    for (const value of honest) expect(await shop.call('shop#size', value)).toBe(value.length)

    const heard = shop.call('shop#listen', 'news')
    await root.waitForLine('listening to news')
    await topic('news').publish(emptyMaps(1_000_000))
    await topic('news').publish('small')
    expect(await heard).toBe('small')
    await root.waitForLine('missed 1')
  })

  test('refuse a member without a grant, whatever protocol it speaks', SLOW, async () => {
    await using root = await startCappedShop('guarded')
    await using _member = await join()
    const shop = await waitForActor('shop')
    const value = emptyMaps(2_000_000)
    for (const args of [[value], [items(value)], [value.slice(0, 100_000)]])
      expect(await causeOf(shop.call('shop#size', ...args))).toBeInstanceOf(NotGranted)
    expect(await causeOf(shop.stream('shop#repeat', value).next())).toBeInstanceOf(NotGranted)
    expect(await causeOf(shop.call('greenroom#call', 'shop#size', {}, value))).toMatchObject(TOO_LARGE)
    const connection = await currentRuntime().host.connect(shop.id, root.addresses)
    const frames = Buffer.concat(Array.from({ length: 30 }, () => withLength(repeated(EMPTY_MAP, 100_000))))
    for (const name of ['lane', 'stream', 'discovery-early', 'discovery']) {
      const stream = await connection.newStream(`/greenroom/${name}/1`)
      stream.send(name === 'discovery' ? frames : withLength(MANY_HOLES))
      await eventually(`${name} is refused`, () => stream.status !== 'open', 60_000)
    }
    expect((await fetch(root.metricsUrl)).status).toBe(200)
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
    await using peer = await startCapped(COMMAND, 'up', '--mesh', 'market', '--dashboard', ':0')
    const url = new URL(/http:\S+/.exec(await peer.waitForLine('the dashboard is at', 60_000))![0])
    const headers = { authorization: url.hash.replace('#token=', 'Bearer ') }
    const body = `[${'{},'.repeat(20_000_000)}{}]`
    expect((await fetch(new URL('/why', url), { method: 'POST', headers, body })).status).toBe(413)
    await floodHttp(url, '/')
    await eventually('the page loads', async () => (await statusOf(url)) === 200, 30_000)
  })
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
    await using bridge = await startCapped(COMMAND, 'nng', ...flags, ...rights)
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
