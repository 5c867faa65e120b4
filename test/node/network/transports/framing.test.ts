// What is particular to WebSocket or nanomsg.
import { once } from 'node:events'
import { link, readFile, writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { outcomeOf } from '../../../../discovery/shell/dial-outcome.ts'
import { readAddresses } from '../../../../node/network/read-addresses.ts'
import { webSocketEndpoint } from '../../../../node/network/transports/transport-addresses.ts'
import { MAX_WEBSOCKET_MESSAGE_BYTES } from '../../../../node/network/transports/websocket.ts'
import { addressesType } from '../../../../discovery/seeds/address-options.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { echoHost, expectEcho, socketTo } from './support/echo-hosts.ts'
import { hasLibnng, startForwarder } from './support/forwarder.ts'

const directory = useRuntimeDir()
expectNothingLeft()

test.each([
  ['ws://:4002', '/ip4/127.0.0.1/tcp/4002/ws'],
  ['WS://[::1]/', '/ip6/::1/tcp/80/ws'],
  ['wss://localhost/a/b/p2p/id', '/dns/localhost/tcp/443/tls/ws/http-path/a%2Fb/p2p/id'],
  ['sp+tcp://shop.example:5555', '/dns/shop.example/tcp/5555/sni/nanomsg'],
  ['sp+ipc:///run/a b', '/unix/%2Frun%2Fa%20b/sni/nanomsg'],
])('%s is read as %s', (url, address) => {
  expect(readAddresses(url, 'join', 'dial')).toEqual([address])
})

test.each(['wss://127.0.0.1:0', 'ws://127.0.0.1:0/mesh', 'sp+tcp://127.0.0.1', 'ws://127.0.0.1:99999'])(
  'listen refuses %s',
  (url) => {
    expect(() => addressesType('listen')(url, 'listen')).toThrow('listen cannot use')
  },
)

test("a proxy's closed port does not count as the peer's death", async () => {
  await using client = await echoHost()
  await using server = await echoHost('ws://127.0.0.1:0')
  const address = server.addresses()[0]!
  await server.stop()
  expect(await client.connect(server.peerId, [address]).catch(outcomeOf)).toBe('refused')
  expect(await client.connect(server.peerId, [address.replace('/ws', '/tls/ws')]).catch(outcomeOf)).toBe('failed')
})

// Security: Poison a cache through a WebSocket
test('a WebSocket dialler masks each frame with a new key, so a server cannot choose its bytes by a ping', async () => {
  const chosen = 'GET /script.js HTTP/1.1\r\n'
  await using http = createServer().listen(0, '127.0.0.1')
  await once(http, 'listening')
  const upgraded = once(new WebSocketServer({ server: http }), 'connection')
  await using server = await echoHost()
  await using client = await echoHost()
  const address = `/ip4/127.0.0.1/tcp/${(http.address() as AddressInfo).port}/ws`
  const dial = client.connect(server.peerId, [address]).catch(outcomeOf)
  const [websocket, { socket }] = (await upgraded) as [WebSocket, IncomingMessage]
  const received: Buffer[] = []
  // `ws` unmasks in place, so this copy comes first.
  socket.prependListener('data', (bytes: Buffer) => received.push(Buffer.from(bytes)))
  const answers = new Set<string>()
  for (let i = 0; i < 3; i++) {
    websocket.ping(chosen)
    const [answer] = (await once(websocket, 'pong')) as [Buffer]
    expect(String(answer)).toBe(chosen)
    answers.add(
      Buffer.concat(received)
        .toString('hex')
        .slice(-2 * chosen.length),
    )
  }
  websocket.terminate()
  await dial
  expect(Buffer.concat(received).includes(chosen)).toBe(false)
  expect(answers.size).toBe(3)
})

test.each([
  ['an unmasked frame', 1, false],
  ['an oversized message', MAX_WEBSOCKET_MESSAGE_BYTES + 1, true],
])('%s closes its own WebSocket only', async (_title, size, mask) => {
  await using server = await echoHost('ws://127.0.0.1:0')
  await using client = await echoHost()
  const connection = await client.connect(server.peerId, server.addresses())
  const websocket = new WebSocket(webSocketEndpoint(server.addresses()[0]!)!.url).on('error', () => {})
  await once(websocket, 'open')
  websocket.send(Buffer.alloc(size, 1), { mask })
  await eventually('it closes', () => websocket.readyState === WebSocket.CLOSED)
  await expectEcho(connection)
})

test.each([
  ['the header of REQ', '0053500000300000'],
  ['an oversized length', '0053500000100000 0000000100000000'],
  ['an empty message', '0053500000100000 0000000000000000'],
])('%s closes its own PAIR pipe only', async (_title, hex) => {
  await using server = await echoHost('sp+tcp://127.0.0.1:0')
  await using client = await echoHost()
  const connection = await client.connect(server.peerId, server.addresses())
  const socket = await socketTo(server)
  socket.write(hex.replace(' ', ''), 'hex')
  await eventually('it closes', () => socket.destroyed)
  await expectEcho(connection)
})

test('an IPC listener replaces a dead socket file, and no other file', async () => {
  const [live, dead, file] = ['live', 'dead', 'file'].map((name) => `${directory.path}/${name}`) as [
    string,
    string,
    string,
  ]
  await using first = await echoHost(`sp+ipc://${live}`)
  await link(live, dead)
  await first.stop()
  await using _ = await echoHost(`sp+ipc://${dead}`)
  await writeFile(file, 'mine')
  await expect(echoHost(`sp+ipc://${file}`)).rejects.toMatchObject({ code: 'CANNOT_LISTEN' })
  expect(await readFile(file, 'utf8')).toBe('mine')
  await expect(echoHost(`sp+ipc://${file.padEnd(120, 'x')}`)).rejects.toThrow('choose a shorter one')
})

test.skipIf(!hasLibnng).each(['tcp', 'ipc'])(
  'peers connect, close and reconnect through an nng forwarder to %s (needs libnng-dev)',
  async (back) => {
    const urls = ['tcp://127.0.0.1:0', `ipc://${directory.path}/socket`]
    const [listen = '', front = ''] = back === 'tcp' ? urls : urls.toReversed()
    await using server = await echoHost(`sp+${listen}`)
    await using client = await echoHost()
    const port = server.addresses()[0]!.split('/')[4]
    await using forwarder = await startForwarder(directory.path, 'pair', front, listen.replace(/:0$/, `:${port}`))
    const addresses = readAddresses(`sp+${forwarder.url}`, 'join', 'dial')
    for (const closer of [client, server, client]) {
      // PAIR refuses a new pipe until it has noticed the end of the last.
      const dialled = await eventually('it connects', async () => await client.connect(server.peerId, addresses))
      await Promise.all([1, 1_000_000].map(async (size) => await expectEcho(dialled, size)))
      await (closer === client ? dialled : await server.connect(client.peerId, [])).close()
      await eventually('both ends close', () => client.connections().length + server.connections().length === 0)
    }
  },
)
