import { once } from 'node:events'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { HttpServer, MAX_PIPELINED_REQUESTS } from '../../../node/network/http-server.ts'
import { eventually } from '../../support/eventually.ts'

const REQUEST_MS = 100
const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`

/** Connects to a new server, and returns both ends. */
async function open(): Promise<{ server: HttpServer; client: Socket; served: Socket; paths: string[] }> {
  const paths: string[] = []
  const server = new HttpServer(1, REQUEST_MS).serve(({ url = '' }, response) => {
    paths.push(url)
    if (url === '/slow') void sleep(3 * REQUEST_MS).then(() => response.end('late'))
    else if (url !== '/body') response.end(url === '/large' ? Buffer.alloc(32 * 1024 * 1024) : '')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {})
  onTestFinished(() => {
    client.destroy()
    server.close().closeAllConnections()
  })
  const [served] = (await once(server, 'connection')) as [Socket]
  return { server, client, served, paths }
}

test.each([
  ['sends nothing', '', ''],
  ['sends its headers slowly', 'GET / HTTP/1.1\r\n', 'a: b\r\n'],
  ['sends its body slowly', 'POST /body HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99999\r\n\r\n', 'x'],
  ['sends only blank lines after a request', get('/'), '\r\n'],
  ['does not read its response', get('/large'), ''],
])('a client that %s is disconnected', async (_, start, drip) => {
  const { client, served } = await open()
  client.write(start)
  using _drip = setInterval(() => client.write(drip), REQUEST_MS / 5)
  await eventually('the server closes the connection', () => served.destroyed)
})

test('the time that an answer takes does not count against the client', async () => {
  const { client } = await open()
  client.write(get('/slow'))
  expect(String(await once(client, 'data'))).toContain('late')
})

test('a client that sends requests without waiting for answers is disconnected', async () => {
  const { client, served, paths } = await open()
  client.write(get('/body').repeat(1_000))
  await eventually('the server closes the connection', () => served.destroyed)
  expect(paths).toHaveLength(MAX_PIPELINED_REQUESTS)
})

test('an exempt socket has no timeout', async () => {
  const kept = await open()
  kept.server.exempt(kept.served)
  const stalled = await open()
  await eventually('the later connection times out', () => stalled.served.destroyed)
  expect(kept.served.destroyed).toBe(false)
})

test.each(['waits for an answer', 'is exempt'])('a connection that %s is not closed for a new one', async (state) => {
  const { server, client, served, paths } = await open()
  if (state === 'is exempt') server.exempt(served)
  else client.write(get('/slow'))
  await eventually('it is in use', () => state === 'is exempt' || paths.length > 0)
  connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {})
  const [surplus] = (await once(server, 'connection')) as [Socket]
  expect([served.destroyed, surplus.destroyed]).toEqual([false, true])
})
