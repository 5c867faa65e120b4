import { expect, test } from 'vitest'
import { isForeignPeer } from '../../../../discovery/shell/foreign-peer.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { deadline } from '../../../support/headroom.ts'
import { startProgram } from '../../../support/program.ts'
import { startPair } from '../connections/support/host-pair.ts'

expectNothingLeft()

// Only a peer in another process can reset the connection between two writes.
test('a foreign peer that hangs up on the early handshake is recognised at every dial', async () => {
  await using pair = await startPair()
  await using stock = await startProgram(new URL('fixtures/stock-peer.ts', import.meta.url), { fromModules: true })
  const address = await stock.waitForLine('/ip4/')
  const dial = async (): Promise<unknown> =>
    await failureOf(pair.lower.dialAddress(address, AbortSignal.timeout(deadline(5_000))))
  const errors = await Array.fromAsync({ length: 100 }, dial)
  expect(errors.filter((error) => !isForeignPeer(error))).toEqual([])
})
