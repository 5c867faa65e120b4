import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { startSlowLink } from '../../support/slow-link.ts'
import { portOf, startPair } from './connections/support/host-pair.ts'

expectNothingLeft()

const inTime = (): AbortSignal => AbortSignal.timeout(deadline(5_000))

test("a load balancer's connection is handed over once, and only while it is open", async () => {
  await using pair = await startPair()
  await using roots = await startPair()
  const dialler = pair.lower
  const { lower: first, higher: second } = roots
  const targets = [first, second, first, second]
  using balancer = await startSlowLink({ roundTripMs: 0 }, () => ({
    host: '127.0.0.1',
    port: portOf(targets.shift()!),
  }))
  const address = `/ip4/127.0.0.1/tcp/${balancer.port}`
  expect(await dialler.dialAhead(address, inTime())).toBe(first.peerId)
  expect(await dialler.dialAddress(address, inTime())).toBe(first.peerId)
  expect(await dialler.dialAddress(address, inTime())).toBe(second.peerId)

  expect(await dialler.dialAhead(address, inTime())).toBe(first.peerId)
  first.ban(new Set([dialler.peerId]))
  await eventually('the connection has closed', () => !dialler.isConnected(first.peerId))
  expect(await dialler.dialAddress(address, inTime())).toBe(second.peerId)
})
