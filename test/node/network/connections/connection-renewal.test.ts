import { join } from 'node:path'
import type { Connection } from '@libp2p/interface'
import { beforeEach, expect, test } from 'vitest'
import { RENEW_AFTER_BYTES } from '../../../../node/network/connections/duplicate-connections.ts'
import type { NetworkOptions } from '../../../../node/network/network-options.ts'
import { MAX_NONCE } from '../../../../node_modules/@libp2p/noise/dist/src/nonce.js'
import { ledger, note, noteEach, order, resetLedger } from '../../../rpc/fixtures/ledger.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { type InProcessActor, meshInProcess } from '../../../support/mesh-in-process.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
beforeEach(resetLedger)

const SOON = { renewAfterBytes: 1_000_000, connectionCheckMs: 500 }
const TCP = ['/ip4/127.0.0.1/tcp/0']

test('a connection is renewed before the smallest frames can use up those that Noise allows', () => {
  const [length, yamuxHeader, tag] = [2, 12, 16]
  expect((1.25 * RENEW_AFTER_BYTES) / (length + yamuxHeader + tag)).toBeLessThan(0.7 * MAX_NONCE)
})

test.each<[string, () => Partial<NetworkOptions>[]]>([
  ['TCP', () => [{ ...SOON, listen: TCP }]],
  ['a connection that only its acceptor renews', () => [{ listen: TCP }, { ...SOON, listen: TCP }]],
  ['a unix socket', () => [SOON, { listen: [`/unix/${encodeURIComponent(join(runtime.path, 'b.sock'))}`] }]],
])('calls and an open stream go on in order across the renewal of %s', async (_way, hosts) => {
  await using mesh = await meshInProcess([ledger], 2, undefined, hosts())
  const [caller, callee] = mesh.actors as [InProcessActor, InProcessActor]
  callee.network.follow(
    () => caller.target.addresses,
    () => () => {},
  )
  const portal = caller.portalTo(callee)
  const current = async (): Promise<Connection> => await caller.network.connect(callee.id, callee.target.addresses)
  const worn = await current()
  // Calls have negative numbers, to tell them from the stream's items.
  const calls: Promise<number>[] = []
  const call = (ballast?: Uint8Array) => calls.push(portal.run(note, -1 - calls.length, 0, ballast))
  {
    await using items = portal.run(noteEach, 1e9)
    let expected = 0
    const takeItem = async () => expect((await items.next()).value).toBe(expected++)
    await takeItem()
    call(new Uint8Array(1_300_000))
    // Small calls may overtake a large one.
    await calls[0]
    await eventually('a new connection is preferred', async () => {
      call()
      await takeItem()
      return (await current()) !== worn
    })
    for (let more = 0; more < 500; more++) await takeItem()
    expect(worn.status).toBe('open')
  }
  await eventually('the worn connection has closed', () => call() > 0 && worn.status === 'closed')
  const numbers = calls.map((_, index) => -1 - index)
  expect(await Promise.all(calls)).toEqual(numbers)
  expect(order.filter((number) => number < 0)).toEqual(numbers)
  expect((await current()).remoteAddr.getComponents()[0]?.name).toBe(worn.remoteAddr.getComponents()[0]?.name)
})
