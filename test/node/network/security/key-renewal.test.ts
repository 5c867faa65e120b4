import { beforeEach, expect, test } from 'vitest'
import type { HostOptions } from '../../../../node/network/host-options.ts'
import { relayAddress, relayedBy } from '../../../../node/network/connections/multiaddrs.ts'
import { RENEW_AFTER_FRAMES, RENEW_PROTOCOL } from '../../../../node/network/security/key-renewal.ts'
import { MAX_NONCE, Nonce } from '../../../../node_modules/@libp2p/noise/dist/src/nonce.js'
import { ledger, note, noteEach, order, resetLedger } from '../../../rpc/fixtures/ledger.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { type InProcessActor, meshInProcess } from '../../../support/mesh-in-process.ts'

expectNothingLeft()

const FRAMES = 40
/** The frame counters of Noise's ciphers that have been used for half the threshold. */
const worn = new Set<Nonce>()

beforeEach(() => {
  resetLedger()
  worn.clear()
  const stock = Object.getOwnPropertyDescriptor(Nonce.prototype, 'assertValue')!
  Nonce.prototype.assertValue = function (this: Nonce): void {
    if (this.getUint64() === FRAMES / 2) worn.add(this)
  }
  return () => void Object.defineProperty(Nonce.prototype, 'assertValue', stock)
})

const TCP = { listen: ['/ip4/127.0.0.1/tcp/0'], renewAfterFrames: FRAMES } as const

test('keys are renewed while half of the frames that Noise allows are left', () => {
  expect(2 * RENEW_AFTER_FRAMES).toBeLessThanOrEqual(MAX_NONCE + 1)
})

test.each<[string, Partial<HostOptions>[], boolean]>([
  ['the fast path', [TCP], false],
  ['the stock path', [{ ...TCP, fastPath: 'off' }], false],
  ['one of each path', [TCP, { ...TCP, fastPath: 'off' }], false],
  ['WebSocket', [{ ...TCP, listen: ['/ip4/127.0.0.1/tcp/0/ws'] }], false],
  ['a relay', [TCP, TCP, { relays: true }], true],
])('calls and streams go on in order while keys are renewed over %s', async (_way, hosts, isRelayed) => {
  await using mesh = await meshInProcess([ledger], isRelayed ? 3 : 2, undefined, hosts)
  const [caller, callee, relay] = mesh.actors as [InProcessActor, InProcessActor, InProcessActor]
  let { addresses } = callee.target
  if (isRelayed) {
    const at = relayAddress(relay.host.addresses())!
    await callee.host.listenAt(at)
    addresses = [relayedBy(at)]
  }
  const portal = caller.rpc.portal({ ...callee.target, addresses })
  const connection = await caller.host.connect(callee.id, addresses)
  const calls: Promise<number>[] = []
  let expected = 0
  for await (const item of portal.run(noteEach, 1e9)) {
    if (item !== expected++) throw new Error(`item ${item} came out of turn`)
    if (item % 50 !== 0) continue
    // Calls have negative numbers, and some are large.
    calls.push(portal.run(note, -1 - calls.length, 0, calls.length % 20 === 0 ? new Uint8Array(100_000) : 0))
    await calls.at(-3)
    // Without renewals there are two ciphers at each end of a connection.
    if (worn.size >= 24 || item > 100_000) break
  }
  expect(worn.size).toBeGreaterThanOrEqual(24)
  const numbers = calls.map((_, index) => -1 - index)
  expect(await Promise.all(calls)).toEqual(numbers)
  expect(order.filter((number) => number < 0)).toEqual(numbers)
  expect(connection.status).toBe('open')
})

test('a renewal that fails leaves the connection working, and later ones succeed', async () => {
  await using mesh = await meshInProcess([ledger], 2, undefined, [TCP])
  const [caller, callee] = mesh.actors as [InProcessActor, InProcessActor]
  const connection = await caller.host.connect(callee.id, callee.target.addresses)
  const stream = await connection.newStream(RENEW_PROTOCOL)
  stream.send(Uint8Array.of(0, 3, 1, 2, 3))
  await eventually('the handshake is refused', () => stream.status === 'reset')
  const portal = caller.portalTo(callee)
  for (let call = 0; worn.size < 12 && call < 5_000; call++) await portal.run(note, call)
  expect(worn.size).toBeGreaterThanOrEqual(12)
  expect(connection.status).toBe('open')
})
