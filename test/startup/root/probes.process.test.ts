import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { type JoinedMesh, joinMesh, onDrain } from '../../../index.ts'
import { withoutPeer } from '../../../node/network/connections/multiaddrs.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { Machine } from '../../support/machine.ts'
import { Mount, newSecret } from '../../support/mount.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
afterEach(() => void vi.unstubAllEnvs())

async function probe(base: string, path: string): Promise<string> {
  const response = await fetch(new URL(path, base), { headers: { connection: 'close' } })
  return `${response.status} ${(await response.text()).trim()}`
}

/** What the port and the handle say. */
async function stateOf({ actor: { metricsUrl }, isAlive, isReady }: JoinedMesh): Promise<unknown[]> {
  return [await probe(metricsUrl!, '/healthz'), isAlive, await probe(metricsUrl!, '/readyz'), isReady]
}

async function listening(): Promise<AsyncDisposable & { address: string }> {
  const server = createServer((socket) => socket.resume().on('error', () => socket.destroy())).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { address, [Symbol.asyncDispose]: async () => await server[Symbol.asyncDispose]() }
}

test('a root is alive from its start to its end, and ready from its join to its drain', async () => {
  using _quiet = { [Symbol.dispose]: redirectLogs(() => {}) }
  await using silentSeed = await listening()
  const free = await listening()
  await free[Symbol.asyncDispose]()
  const base = `http://${free.address}`
  const joining = joinMesh({ mesh: 'studio', join: [silentSeed.address], metrics: free.address, drainMs: 60_000 })
  expect(await eventually('the port answers', async () => await probe(base, '/healthz').catch(() => ''))).toBe('200 ok')
  expect(await probe(base, '/readyz')).toBe('503 not ready: it has not joined yet')
  await using mesh = await joining
  expect(await stateOf(mesh)).toEqual(['200 ok', true, '200 ok', true])

  const drained = Promise.withResolvers<void>()
  onDrain(async () => await drained.promise)
  const leaving = mesh.leave()
  const whileDraining = await stateOf(mesh).finally(drained.resolve)
  await leaving
  expect(whileDraining).toEqual(['200 ok', true, '503 not ready: it is draining', false])
  expect([mesh.isAlive, mesh.isReady]).toEqual([false, false])
})

test('a root without a drain is not ready from the moment that it leaves', async () => {
  const mesh = await joinMesh({ metrics: '[::]:0' })
  const { port } = new URL(mesh.actor.metricsUrl!)
  expect(await probe(`http://127.0.0.1:${port}`, '/readyz')).toBe('200 ok')
  const leaving = mesh.leave()
  expect(mesh.isReady).toBe(false)
  await leaving
})

test('idle connections fail no probe, however many there are', async () => {
  await using mesh = await joinMesh({ metrics: '127.0.0.1:0' })
  const { port } = new URL(mesh.actor.metricsUrl!)
  using sockets = new DisposableStack()
  for (const sent of ['', 'GET /metrics HTTP/1.1\r\n', 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n']) {
    for (let i = 0; i < 100; i++) {
      // The server closes most of them.
      const socket = connect(Number(port), '127.0.0.1').on('error', () => {})
      sockets.defer(() => socket.destroy())
      await once(socket, 'connect')
      socket.write(sent)
    }
    expect(await stateOf(mesh)).toEqual(['200 ok', true, '200 ok', true])
  }
})

test('a root whose secret the others refuse is not ready until their mounts have it too', async () => {
  using _quiet = { [Symbol.dispose]: redirectLogs(() => {}) }
  const next = newSecret()
  const late = new Mount(join(runtime.path, 'late'), newSecret())
  const old = await new Machine(join(runtime.path, 'old'), { env: { GREENROOM_SECRET_FILE: late.file } }).up('old')
  vi.stubEnv('GREENROOM_SECRET_FILE', new Mount(join(runtime.path, 'own'), next).file)
  await using mesh = await joinMesh({ mesh: 'studio', join: [withoutPeer(old.addresses[0]!)], metrics: ':0' })
  expect(await stateOf(mesh)).toEqual(['200 ok', true, expect.stringMatching(/^503 .* refuse its secret/), false])
  late.update(next)
  await eventually('it is ready', () => mesh.isReady, 15_000)
  await old.stop()
  expect(await stateOf(mesh)).toEqual(['200 ok', true, '200 ok', true])
})

test('a root that started alone is not ready once a late seed refuses it', async () => {
  using _quiet = { [Symbol.dispose]: redirectLogs(() => {}) }
  const free = await listening()
  await free[Symbol.asyncDispose]()
  await using mesh = await joinMesh({ mesh: 'studio', join: [free.address] })
  expect(mesh.isReady).toBe(true)
  const other = await new Machine(join(runtime.path, 'other')).start('up', '--listen', free.address)
  await eventually('it is not ready', () => !mesh.isReady, 20_000)
  other.kill('SIGTERM')
  await other.waitForExit()
})

test('a root that joins with a secret that was just replaced is not ready', async () => {
  using _quiet = { [Symbol.dispose]: redirectLogs(() => {}) }
  const { file } = new Mount(join(runtime.path, 'mount'), newSecret())
  const machine = new Machine(join(runtime.path, 'old'), { env: { GREENROOM_SECRET_FILE: file } })
  const old = await machine.up('old')
  await machine.run('rotate')
  vi.stubEnv('GREENROOM_SECRET_FILE', file)
  await using mesh = await joinMesh({ mesh: 'studio', join: [withoutPeer(old.addresses[0]!)] })
  await eventually('it is not ready', () => !mesh.isReady, 20_000)
  await old.stop()
})
