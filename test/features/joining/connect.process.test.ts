import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { createLibp2p } from 'libp2p'
import { expect, onTestFinished, test, vi } from 'vitest'
import { findActors, InvalidArgument, joinMesh, moveOnAfter } from '../../../index.ts'
import { observeMesh } from '../../../observe.ts'
import { withoutPeer } from '../../../node/network/connections/multiaddrs.ts'
import { type Member, separateDirectories, shareSecret, startMember } from '../../hosts/support/member.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const OPTIONS = { mesh: 'hosts', name: 'here', profile: 'lan', listen: ['127.0.0.1:0'] } as const

const names = (): string[] =>
  findActors()
    .map(({ name }) => name)
    .toSorted()
const tcpOf = (addresses: readonly string[]): string => addresses.find((address) => address.includes('/tcp/'))!

/** Starts roots that know neither each other nor this machine. Each has a child. */
async function startOthers(count: number, secret = randomBytes(32)): Promise<Member[]> {
  const paths = separateDirectories(runtime.path, count)
  shareSecret('hosts', [runtime.path, ...paths], secret)
  const start = async (runtimeDir: string, i: number): Promise<Member> =>
    await startMember({ name: `root${i}`, actors: [`actor${i}`], runtimeDir, profile: 'lan', listen: ['127.0.0.1:0'] })
  return await Promise.all(paths.map(start))
}

/** The address of a server that accepts connections and says nothing. */
async function silentServer(): Promise<AsyncDisposable & { address: string }> {
  const server = createServer((socket) => socket.resume().on('error', () => socket.destroy())).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { address, [Symbol.asyncDispose]: async () => await server[Symbol.asyncDispose]() }
}

test('connect resolves after the sync, whatever the form of the address, and a silent one does not stop it', async () => {
  const others = await startOthers(3)
  const [byPort, byPeerId, byInvitation] = others as [Member, Member, Member]
  await using silent = await silentServer()
  await using mesh = await joinMesh(OPTIONS)
  const hostPort = `127.0.0.1:${tcpOf(byPort.addresses).split('/')[4]}`
  await mesh.connect([silent.address, withoutPeer(tcpOf(mesh.actor.addresses)), hostPort])
  expect(names()).toEqual(['actor0', 'here', 'root0'])
  await mesh.connect(tcpOf(byPeerId.addresses))
  expect(names()).toEqual(expect.arrayContaining(['actor1', 'root1']))
  await mesh.connect(await byInvitation.invite([tcpOf(byInvitation.addresses)]))
  expect(names()).toEqual(expect.arrayContaining(['actor2', 'root2']))
  await mesh.connect(hostPort)
  for (const other of others) await other.leave()
})

test('connect says for each address why it has failed', async () => {
  const [stranger] = await startOthers(1)
  shareSecret('hosts', [runtime.path], randomBytes(32))
  const closed = await silentServer()
  await closed[Symbol.asyncDispose]()
  await using mesh = await joinMesh(OPTIONS)
  const addresses = [closed.address, ...[stranger!, mesh.actor].map((root) => withoutPeer(tcpOf(root.addresses)))]
  await expect(mesh.connect(addresses)).rejects.toMatchObject({
    code: 'MESH_UNREACHABLE',
    message: expect.stringMatching(/nothing listens.*\n.*another secret.*\n.*this root itself/),
  })
  await stranger!.leave()
})

test('a stock libp2p peer in join or connect is named as that', async () => {
  const stock = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    // By default it resets the sixth connection in a second.
    connectionManager: { inboundConnectionThreshold: Infinity },
  })
  await using _stop = { [Symbol.asyncDispose]: async () => await stock.stop() }
  const withId = String(stock.getMultiaddrs()[0])
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  const warnings = (): string[] => write.mock.calls.map(([line]) => String(line))
  await using mesh = await joinMesh({ ...OPTIONS, profile: 'loopback', join: [withId, withoutPeer(withId)] })
  for (const address of [withId, withoutPeer(withId)])
    await expect(mesh.connect(address)).rejects.toThrow('it is not greenroom and lacks')
  await eventually('both seeds are reported', () => warnings().length >= 2)
  expect(warnings()).toEqual([expect.stringContaining('not greenroom'), expect.stringContaining('not greenroom')])
  await mesh.leave()
  await expect(observeMesh({ mesh: 'hosts', join: [withId] })).rejects.toThrow('not greenroom')
})

test('join warns once of the transports that it lacks, and uses its other addresses', async () => {
  const [other] = await startOthers(1)
  const usable = tcpOf(other!.addresses)
  const lacking = ['/udp/4001/quic-v1', '/udp/4001/webrtc-direct', '/sctp/4001']
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  const join = [...lacking.map((transport) => usable.replace(/\/tcp\/\d+/, transport)), usable]
  await using _mesh = await joinMesh({ ...OPTIONS, join })
  await eventually('it has joined', () => names().length === 3)
  const warnings = write.mock.calls.map(([line]) => String(line)).filter((line) => line.includes('no QUIC'))
  expect(warnings).toEqual([expect.stringMatching(/quic-v1.*webrtc-direct.*sctp/)])
  await other!.leave()
})

test('a lone QUIC address in join or connect is refused, and a truncated peer id is named', async () => {
  const quic = '/ip4/127.0.0.1/udp/4001/quic-v1/p2p/12D3KooWFW5kYHMgiVPGPunibZzPjDKGkHpc2fJZeLKnEcycKerb'
  await expect(joinMesh({ ...OPTIONS, join: [quic] })).rejects.toThrow('no QUIC')
  await using mesh = await joinMesh(OPTIONS)
  await expect(mesh.connect(withoutPeer(quic))).rejects.toThrow('no QUIC')
  await expect(mesh.connect('/ip4/127.0.0.1/tcp/1/p2p/12D3KooWFW5k')).rejects.toThrow('/p2p/ part')
})

test('connect needs a named mesh and an address', async () => {
  {
    await using alone = await joinMesh()
    await expect(alone.connect('127.0.0.1:4001')).rejects.toThrow('named mesh')
  }
  await using mesh = await joinMesh(OPTIONS)
  await expect(mesh.connect([])).rejects.toThrow(InvalidArgument)
})

test('connect ends when its scope is cancelled, or the actor leaves', async () => {
  await using silent = await silentServer()
  await using mesh = await joinMesh(OPTIONS)
  expect(await moveOnAfter(50, async () => await mesh.connect(silent.address))).toMatchObject({ cancelled: true })
  const outcome = mesh.connect(silent.address).catch((error: unknown) => error)
  await mesh.leave()
  expect(await outcome).toMatchObject({ name: 'Cancelled' })
  await expect(mesh.connect(silent.address)).rejects.toMatchObject({ name: 'Cancelled' })
})
