// What every transport must do.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { describe, expect, test } from 'vitest'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { requestJoin } from '../../../../node/network/security/join-endpoint.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { echoHost, expectEcho, socketTo } from './support/echo-hosts.ts'

const directory = useRuntimeDir()
expectNothingLeft()

describe.each(['tcp', 'ws', 'sp+tcp', 'sp+ipc'])('%s', (scheme) => {
  const url = (): string => `${scheme}://${scheme === 'sp+ipc' ? `${directory.path}/a b.ipc` : '127.0.0.1:0'}`

  test.each(['on', 'off'] as const)('carries concurrent streams of any size, fast path %s', async (fastPath) => {
    await using server = await echoHost(url(), { fastPath })
    await using client = await echoHost(undefined, { fastPath })
    const connection = await client.connect(server.peerId, server.addresses())
    await Promise.all([1, 5_000, 65_536, 2_000_000].map(async (size) => await expectEcho(connection, size)))
    await expectEcho(await server.connect(client.peerId, []), 100_000)
  })

  test('a close or abort at either end reaches the other, which can dial again', async () => {
    await using server = await echoHost(url())
    await using client = await echoHost()
    for (const closer of [client, server])
      for (const isAbort of [false, true]) {
        const dialled = await client.connect(server.peerId, server.addresses())
        await expectEcho(dialled)
        const connection = closer === client ? dialled : await server.connect(client.peerId, [])
        if (isAbort) connection.abort(new Error('aborted'))
        else await connection.close()
        await eventually('both ends close', () => client.connections().length + server.connections().length === 0)
      }
  })

  test('refuses another mesh secret, but answers a join request', async () => {
    const key = randomBytes(32)
    const joinEndpoint = { keys: () => [key], answer: async (request: Uint8Array) => request.toReversed() }
    await using server = await echoHost(url(), { joinEndpoint })
    await using stranger = await echoHost(undefined, { secret: randomBytes(32) })
    await expect(stranger.connect(server.peerId, server.addresses())).rejects.toMatchObject({
      name: 'EncryptionFailedError',
    })
    expect([...(await requestJoin(server.addresses(), await openIdentity(), key, Uint8Array.of(1, 2)))]).toEqual([2, 1])
  })

  test('garbage closes its own socket only, and a silent socket does not delay a stop', async () => {
    await using server = await echoHost(url())
    await using client = await echoHost()
    const connection = await client.connect(server.peerId, server.addresses())
    const silent = await socketTo(server)
    const noisy = await socketTo(server)
    noisy.write(Buffer.alloc(100, 0xf0).fill(0x41, 3))
    await eventually('the garbage is refused', () => noisy.destroyed)
    await expectEcho(connection)
    await server.stop()
    await eventually('the silent socket closes', () => silent.destroyed)
  })

  test('an address in use is CANNOT_LISTEN', async () => {
    await using server = await echoHost(url())
    const taken = server.addresses()[0]!.replace(/\/p2p\/.+/, '')
    await expect(echoHost(taken)).rejects.toMatchObject({
      code: 'CANNOT_LISTEN',
      message: expect.stringContaining('in use') as string,
    })
  })

  test('a dial fails at a closed address, waits for a busy peer, and closes its socket when cancelled', async () => {
    await using server = await echoHost(url())
    await using client = await echoHost()
    const addresses = server.addresses()
    await server.stop()
    await expect(client.connect(server.peerId, addresses)).rejects.toThrow(/ECONNREFUSED|ENOENT/)
    await using busy = createServer()
    await once(
      busy.listen(scheme === 'sp+ipc' ? { path: `${directory.path}/a b.ipc` } : { host: '127.0.0.1', port: 0 }),
      'listening',
    )
    const address = addresses[0]!.replace(/\/tcp\/\d+/, `/tcp/${(busy.address() as { port: number }).port}`)
    const cancel = new AbortController()
    const dial = client.connect(server.peerId, [address], cancel.signal)
    const [socket] = (await once(busy, 'connection')) as [Socket]
    socket.on('error', () => {}).resume()
    await eventually('the dial counts as a route', () => client.hasRoute(server.peerId))
    cancel.abort()
    await expect(dial).rejects.toThrow(/abort/i)
    await eventually('the socket closes', () => socket.destroyed)
  })
})
