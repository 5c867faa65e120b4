import { readFileSync } from 'node:fs'
import files from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ActorDied } from '../../../../index.ts'
import { TCP_KEEPALIVE_MS } from '../../../../node/network/connections/connection-monitor.ts'
import { Dialling } from '../../../../node/network/connections/dialling.ts'
import { relayedBy } from '../../../../node/network/connections/multiaddrs.ts'
import type { Portal } from '../../../../rpc/caller/portal.ts'
import { ledger, note, noteEach, resetLedger, runs } from '../../../rpc/fixtures/ledger.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { type InProcessActor, meshInProcess } from '../../../support/mesh-in-process.ts'
import { within } from '../../../support/within.ts'
import { type LossyPath, startLossyPath } from '../../fixtures/lossy-path.ts'
import { portOf } from './support/host-pair.ts'

expectNothingLeft()
beforeEach(resetLedger)

const HOUR_MS = 3_600_000
const LOST = { name: ActorDied.name, lost: true, mayHaveRun: true }

interface Route extends AsyncDisposable {
  readonly dialler: InProcessActor
  readonly listener: InProcessActor
  readonly path: LossyPath
  readonly portal: Portal
}

/** Two connected actors. Only the dialler knows an address of the other, and it leads through the path. */
async function startRoute(suffix = '', connectionCheckMs = 40): Promise<Route> {
  const listen = [`/ip4/127.0.0.1/tcp/0${suffix}`]
  const mesh = await meshInProcess([ledger], 2, undefined, [{ listen, connectionCheckMs }])
  const [dialler, listener] = mesh.actors as [InProcessActor, InProcessActor]
  const path = await startLossyPath(portOf(listener.network))
  const portal = dialler.rpc.portal({ ...listener.target, addresses: [`/ip4/127.0.0.1/tcp/${path.port}${suffix}`] })
  await portal.run(note, 0)
  const close = async (): Promise<void> => {
    await mesh[Symbol.asyncDispose]()
    await path[Symbol.asyncDispose]()
  }
  return { dialler, listener, path, portal, [Symbol.asyncDispose]: close }
}

test.each(['', '/ws'])(
  'a call into a dropped /tcp%s connection fails, and the next one gets through',
  async (suffix) => {
    await using route = await startRoute(suffix)
    route.path.lose()
    await expect(within('the call', route.portal.run(note, 1))).rejects.toMatchObject(LOST)
    expect(await route.portal.run(note, 2)).toBe(2)
    expect([...runs.keys()]).toEqual([0, 2])
  },
)

test('waiting calls and streams fail when their connection is dropped, and the callee closes its end too', async () => {
  await using route = await startRoute()
  const { portal, path, listener } = route
  const waiting = portal.run(note, -1, HOUR_MS)
  waiting.catch(() => {})
  const read = async (): Promise<void> => {
    for await (const item of portal.run(noteEach, 1e9)) if (item === 1) path.lose()
  }
  await expect(within('the stream', read())).rejects.toMatchObject(LOST)
  await expect(waiting).rejects.toMatchObject(LOST)
  expect(runs.get(-1)).toBe(1)
  await eventually('the callee has only the new connection', () => listener.network.connections().length === 1)
  expect(await portal.run(note, 2)).toBe(2)
})

test('an idle connection that was dropped is replaced before a call needs it', async () => {
  await using route = await startRoute()
  const old = await route.dialler.network.connect(route.listener.id, [])
  route.path.lose()
  await eventually('it is aborted', () => old.status === 'aborted')
  expect(await route.portal.run(note, 1)).toBe(1)
})

test('an actor that cannot dial its peer notices a dropped connection too', async () => {
  await using route = await startRoute()
  const back = route.listener.rpc.portal({ ...route.dialler.target, addresses: [] })
  await back.run(note, 1)
  route.path.lose()
  await expect(within('the call', back.run(note, 2))).rejects.toMatchObject(LOST)
  expect(await back.run(note, 3)).toBe(3)
})

test('a relayed call fails when the connection behind the relay is dropped, and the callee becomes reachable again', async () => {
  const options = { listen: ['/ip4/127.0.0.1/tcp/0'], connectionCheckMs: 40 }
  await using mesh = await meshInProcess([ledger], 3, undefined, [{ ...options, relays: 'members' }, options, options])
  const [relay, callee, caller] = mesh.actors as [InProcessActor, InProcessActor, InProcessActor]
  await using path = await startLossyPath(portOf(relay.network))
  await callee.network.listenAt(`/ip4/127.0.0.1/tcp/${path.port}/p2p/${relay.id}`)
  const portal = caller.rpc.portal({ ...callee.target, addresses: [relayedBy(relay.network.addresses()[0]!)] })
  await portal.run(note, 0)
  path.lose()
  await expect(within('the call', portal.run(note, 1))).rejects.toMatchObject(LOST)
  await eventually('the callee has a new reservation', async () => (await portal.run(note, 2).catch(() => 0)) === 2)
})

test.runIf(process.platform === 'linux')('the kernel keeps both ends alive without the event loop', async () => {
  await using route = await startRoute('', HOUR_MS)
  const [listening, dialled] = [portOf(route.listener.network), route.path.port].map((port) =>
    port.toString(16).padStart(4, '0'),
  )
  // Timer 02 is the keep-alive. Its remaining time is in hundredths of a second.
  const row = new RegExp(`(?::${listening} \\S+|:${dialled}) 01 \\S+ 02:(\\w+)`, 'gi')
  const timers = (): number[] =>
    [...readFileSync('/proc/net/tcp', 'latin1').matchAll(row)].map(([, left]) => 10 * Number.parseInt(left!, 16))
  await eventually('both timers run', () => timers().filter((ms) => ms <= TCP_KEEPALIVE_MS).length === 2)
})

test('a peer that is silent on new connections too is waited for, with one more connection', async () => {
  await using route = await startRoute()
  using dialAgain = vi.spyOn(Dialling.prototype, 'dialAgain')
  const release = route.path.hold()
  const call = route.portal.run(note, 1)
  const dials = () => dialAgain.mock.calls.filter(([{ direction }]) => direction === 'outbound').length
  await eventually('a dial was wanted three more times', () => dials() >= 3)
  expect(route.path.accepted()).toBe(2)
  release()
  expect(await call).toBe(1)
})

test.runIf(process.platform === 'linux')(
  "checks that come faster than the kernel's table is read do not pile up",
  async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    await using _route = await startRoute('', 40)
    const readFile = vi.spyOn(files, 'readFile')
    syncBuiltinESMExports()
    try {
      vi.advanceTimersByTime(20 * 40)
      // One read for each of the two actors.
      expect(readFile.mock.calls.filter(([path]) => path === '/proc/net/tcp')).toHaveLength(2)
    } finally {
      readFile.mockRestore()
      syncBuiltinESMExports()
    }
  },
)

test('a connection stays open while its pings are queued behind data on a slow link', async () => {
  await using route = await startRoute('', 100)
  const { dialler, listener, path } = route
  // Less than half a window, so the receiver has nothing to reply.
  const bytes = 120_000
  let received = 0
  await listener.network.handle('/sink', (stream) =>
    stream.addEventListener('message', ({ data }) => {
      received += data.byteLength
    }),
  )
  const connection = await dialler.network.connect(listener.id, [])
  const streams = await Promise.all([connection.newStream('/sink'), connection.newStream('/sink')])
  path.throttle()
  for (const stream of streams) stream.send(new Uint8Array(bytes))
  await eventually('all has arrived', () => received === 2 * bytes || connection.status !== 'open')
  expect(connection.status).toBe('open')
})
