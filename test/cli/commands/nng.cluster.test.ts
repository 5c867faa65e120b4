import { once } from 'node:events'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { describe, expect, test } from 'vitest'
import { run, topic } from '../../../index.ts'
import { issueGrant, machineId } from '../../../admin.ts'
import { readHistory } from '../../../observe.ts'
import { hasLibnng, startForwarder } from '../../node/network/transports/support/forwarder.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { execute } from '../../support/installed.ts'
import type { Program } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { hasTools, startTool } from '../../support/tool.ts'
import { shop, state } from '../fixtures/nng-shop.ts'
import { startGreenroom } from '../support/greenroom.ts'

const directory = useRuntimeDir()
expectNothingLeft()

const TCP = 'tcp://127.0.0.1:0'
const REQ_HEADER = '0053500000300000'

interface Bridge extends AsyncDisposable {
  readonly rep: string
  readonly pub: string
  readonly program: Program
}

const inShop = <T>(body: () => Promise<T>) =>
  run(body, { mesh: 'market', name: 'shop', modules: [shop], profile: 'lan' })
const request = (name: string, ...args: unknown[]) => JSON.stringify({ actor: 'shop', function: `shop#${name}`, args })
const hex = (text: string) => Buffer.from(text).toString('hex')

async function startBridge(...flags: string[]): Promise<Bridge> {
  const program = await startGreenroom('nng', '-m', 'market', '--profile', 'lan', '--json', ...flags)
  const urls = JSON.parse(await program.waitForLine('"can"', 20_000)) as { rep: string; pub: string }
  const stop = async (): Promise<void> => {
    program.kill('SIGINT')
    expect({ ...(await program.waitForExit()), stderr: program.stderr }).toEqual(expect.objectContaining({ code: 130 }))
  }
  return { ...urls, program, [Symbol.asyncDispose]: stop }
}

async function nngcat(url: string, data: string | Buffer, format = '--raw'): Promise<string> {
  writeFileSync(`${directory.path}/request`, data)
  return await execute('nngcat', ['--req', '--dial', url, '--file', 'request', format], directory.path, {
    timeout: deadline(30_000),
  })
}

const ask = async (url: string, data: string) => JSON.parse(await nngcat(url, data)) as unknown

/** A hand-made client, which can resend at will and break the protocol. */
function rawClient(
  url: string,
  header = REQ_HEADER,
): { socket: Socket; send(ids: string, body: string): void; receives(ids: string, body: string): Promise<unknown> } {
  const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {})
  let received = ''
  socket
    .setEncoding('hex')
    .on('data', (chunk: string) => {
      received += chunk
    })
    .write(header, 'hex')
  const frame = (ids: string, body: string) =>
    (ids.length / 2 + body.length).toString(16).padStart(16, '0') + ids + hex(body)
  return {
    socket,
    send: (ids, body) => void socket.write(frame(ids, body), 'hex'),
    receives: async (ids, body) => await eventually(`${body} arrives`, () => received.includes(frame(ids, body))),
  }
}

describe.skipIf(!hasTools('nngcat'))('with nngcat (needs nng-utils)', () => {
  test('calls what --can allows, and reads a topic from a private socket', async () => {
    const path = `${directory.path}/prices`
    await inShop(async () => {
      await using bridge = await startBridge(
        '--rep',
        TCP,
        '--pub',
        `ipc://${path}`,
        '--can',
        'call shop#price',
        '--can',
        'subscribe prices',
      )
      expect(await ask(bridge.rep, request('price', 14))).toEqual({ result: { item: 14, cents: 140 } })
      for (const name of ['order', 'missing'])
        expect(await ask(bridge.rep, request(name))).toMatchObject({ error: { code: 'NOT_GRANTED' } })
      expect(statSync(path).mode & 0o077).toBe(0)
      await using subscriber = startTool('nngcat', '--sub', '--dial', bridge.pub, '--subscribe', 'prices ', '--raw')
      // SUB has no way to say that it is ready.
      using _ = setInterval(() => void topic('prices').publish({ thé: 250 }), 20)
      await subscriber.waitFor(/^prices \{"thé":250\}/)
    })
    expect(existsSync(path)).toBe(false)
  })

  test('gets an error for each bad request, and standard msgpack for msgpack', async () => {
    await inShop(async () => {
      await using bridge = await startBridge('--rep', `ipc://${directory.path}/rep`, '--can', 'call *')
      expect(await ask(bridge.rep, request('fail'))).toEqual({
        error: { code: 'SOLD_OUT', name: 'RangeError', message: 'sold out' },
      })
      for (const [data, message] of [
        ['{"actor":', 'not valid JSON'],
        ['[1]', 'must be an object'],
        ['{"actor":"shop","function":"shop#price","arg":[1]}', "no field 'arg'"],
        ['{"actor":"shop","function":"shop#price","args":14}', 'must be an array'],
        ['{"actor":"shop","function":"greenroom#describe"}', 'an exposed function'],
        ['{"actor":"shop","function":"price"}', 'as namespace#name'],
        ['{"actor":"shoe","function":"shop#price"}', "no reachable actor is called 'shoe'"],
        [request('missing'), 'shop#missing'],
        [request('items'), 'stream'],
        [request('circular'), 'contains itself'],
      ] as const)
        expect(await ask(bridge.rep, data)).toMatchObject({
          error: { message: expect.stringContaining(message) as string },
        })
      const long = '☕'.repeat(100_000)
      expect(await ask(bridge.rep, `\ufeff${request('echo', long)}\0`)).toEqual({ result: long })
      // [100, 2^40, 2^63 - 1, 1.5, two bytes, nil, a timestamp, {a: true}]
      const value =
        '98 64 d30000010000000000 d37fffffffffffffff cb3ff8000000000000 c40200ff c0 d6ff00000001 81a161c3'.replaceAll(
          ' ',
          '',
        )
      const packed = `83a5${hex('actor')}a4${hex('shop')}a8${hex('function')}a9${hex('shop#echo')}a4${hex('args')}91${value}`
      const askPacked = async (bytes: string) =>
        (await nngcat(bridge.rep, Buffer.from(bytes, 'hex'), '--hex')).replaceAll(/\\x|["\n]/g, '')
      expect(await askPacked(packed)).toBe(`81a6${hex('result')}${value}`)
      for (const bad of [packed.slice(0, -2), `${packed}00`, 'dd00ffffff'])
        expect(await askPacked(bad)).toContain(hex('not valid msgpack'))
    })
  })

  test.skipIf(!hasLibnng)('calls through an nng forwarder, and after the actor has restarted', async () => {
    state.orders = 0
    await using bridge = await inShop(async () => await startBridge('--rep', TCP, '--can', 'call shop#*'))
    await using forwarder = await startForwarder(directory.path, 'req', TCP, bridge.rep)
    await inShop(async () => {
      await eventually(
        'the bridge finds it',
        async () => (await nngcat(forwarder.url, request('echo', 1))) === '{"result":1}',
      )
      for (const result of [1, 2]) expect(await ask(forwarder.url, request('order'))).toEqual({ result })
    })
  })

  test('resends after a lost reply, and the function has run once', async () => {
    state.orders = 0
    await inShop(async () => {
      await using bridge = await startBridge('--rep', TCP, '--can', 'call shop#order')
      let replies = 0
      await using proxy = createServer((front) => {
        const back = connect(Number(new URL(bridge.rep).port), '127.0.0.1').on('error', () => {})
        front
          .on('error', () => {})
          .on('close', () => back.destroy())
          .pipe(back)
        back.on('data', (bytes) => (bytes.includes('result') && ++replies === 1 ? front.destroy() : front.write(bytes)))
      })
      await once(proxy.listen(0, '127.0.0.1'), 'listening')
      const reply = await ask(`tcp://127.0.0.1:${(proxy.address() as AddressInfo).port}`, request('order'))
      expect({ reply, replies, orders: state.orders }).toEqual({ reply: { result: 1 }, replies: 2, orders: 1 })
    })
  })

  test('needs a grant as well where the actor requires one', async () => {
    const main = async (): Promise<void> => {
      await using bridge = await startBridge('--rep', TCP, '--can', 'call *')
      expect(await ask(bridge.rep, request('echo', 1))).toMatchObject({ error: { code: 'NOT_GRANTED' } })
      await issueGrant({ to: await machineId(), can: ['call shop#echo'] })
      await eventually('it is granted', async () => (await nngcat(bridge.rep, request('echo', 1))) === '{"result":1}')
    }
    await run(main, { mesh: 'market', name: 'shop', modules: [shop], profile: 'lan', grants: 'required' })
  })

  test('gets an error after --timeout, and topics in the chosen --format', async () => {
    await inShop(async () => {
      const flags = ['--timeout', '50ms', '--format', 'msgpack', '--topic', 'p.a', '--can', 'call *, subscribe p.*']
      await using bridge = await startBridge('--rep', TCP, '--pub', TCP, ...flags)
      expect(await ask(bridge.rep, request('hang'))).toMatchObject({ error: { code: 'DEADLINE_EXCEEDED' } })
      await using subscriber = startTool('nngcat', '--sub', '--dial', bridge.pub, '--quoted')
      using _ = setInterval(() => void topic('p.a').publish([true]), 20)
      await subscriber.waitFor(/^"p\.a \\x91\\xc3"/)
    })
  })
})

test('a resent request runs once, and a broken client closes only its own connection', async () => {
  await inShop(async () => {
    await using bridge = await startBridge('--rep', TCP, '--can', 'call shop#*')
    const gate = Promise.withResolvers<void>()
    Object.assign(state, { orders: 0, gate: gate.promise })
    const [first, second] = [rawClient(bridge.rep), rawClient(bridge.rep)]
    first.send('80000001', request('order'))
    first.send('80000001', request('order'))
    await eventually('it runs', () => state.orders > 0)
    first.socket.destroy()
    second.send('80000001', request('order'))
    second.send('80000001', request('echo', 'same id'))
    await second.receives('80000001', '{"result":"same id"}')
    for (const bytes of [
      hex('GET / HTTP/1.1'),
      '0053500000210000',
      REQ_HEADER + 'f'.repeat(16),
      `${REQ_HEADER}000000000000000400000001`,
    ]) {
      const { socket } = rawClient(bridge.rep, bytes)
      await eventually('it is closed', () => socket.destroyed)
    }
    await bridge.program.waitForLine('exceeds the limit')
    gate.resolve()
    await second.receives('80000001', '{"result":1}')
    second.send('0000000780000001', request('order'))
    await second.receives('0000000780000001', '{"result":1}')
    second.send('80000002', request('order'))
    await second.receives('80000002', '{"result":2}')
  })
})

test('a subscriber that does not read misses messages, and delays no other', async () => {
  await inShop(async () => {
    await using bridge = await startBridge('--pub', TCP, '--can', 'subscribe big')
    const subscribe = () => connect(Number(new URL(bridge.pub).port), '127.0.0.1').on('error', () => {})
    const [slow, fast] = [subscribe(), subscribe().resume()]
    for (const socket of [slow, fast]) socket.write('0053500000210000', 'hex')
    const publishUntil = async (isDone: () => boolean, size: number): Promise<void> => {
      while (!isDone()) {
        await topic('big').publish('x'.repeat(size))
        await topic('big').flush()
        await new Promise(setImmediate)
      }
    }
    await publishUntil(() => slow.bytesRead > 8, 1)
    await publishUntil(() => fast.bytesRead > 40_000_000, 1_000_000)
    slow.resume()
    expect(await bridge.program.waitForLine('a slow subscriber')).toMatch(/has missed \d+ messages/)
  })
})

test('with --history, the bridge records its start and end', async () => {
  await inShop(async () => {
    await using _ = await startBridge('--rep', TCP, '--can', 'call shop#*', '--history')
  })
  const items = await Array.fromAsync(readHistory({ mesh: 'market', actors: ['nng'], types: ['started', 'ended'] }))
  expect(items.filter((item) => 'type' in item)).toMatchObject([{ type: 'started' }, { type: 'ended' }])
})
