import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { relayAddress, relayedBy } from '../../../../node/network/connections/multiaddrs.ts'
import { startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'

expectNothingLeft()

test.each(['direct', 'relayed'])(
  'a %s connection that ends while a stream opens fails only that stream',
  async (route) => {
    const secret = randomBytes(32)
    const root = await startNetwork({ identity: await openIdentity(), secret, relays: true })
    const relay = relayAddress(root.addresses())!
    const child = await startNetwork({ identity: await openIdentity(), secret, relay })
    const caller = await startNetwork({ identity: await openIdentity(), secret })
    const uncaught: Error[] = []
    const note = (error: Error): number => uncaught.push(error)
    process.on('uncaughtExceptionMonitor', note)
    try {
      const connection = await (route === 'direct'
        ? caller.connect(root.peerId, root.addresses())
        : caller.connect(child.peerId, [relayedBy(relay)]))
      const opening = connection.newStream('/test/1', { runOnLimitedConnection: true })
      // As when the relay or the socket below starts to close, before the multiplexer hears of it.
      const closing = (connection as unknown as { maConn: { close(): Promise<void> } }).maConn.close()
      await expect(opening).rejects.toThrow(/clos/i)
      await closing
      expect(uncaught).toEqual([])
    } finally {
      process.off('uncaughtExceptionMonitor', note)
      for (const network of [caller, child, root]) await network.stop()
    }
  },
)
