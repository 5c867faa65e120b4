// Streams between this build and the first release, over TCP, where this build offers growing windows.
// Isolated: it loads a second copy of the library.
import { expect, test } from 'vitest'
import { expose } from '../../index.ts'
import type { startNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Rpc, RpcOptions } from '../../rpc/rpc.ts'
import { functions, TRANSFERS } from '../rpc/fixtures/transfers.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { meshInProcess, newTree } from '../support/mesh-in-process.ts'
import { releasedBuild } from '../support/released.ts'

interface Released {
  expose: typeof expose
  startHost: typeof startNetwork
  startRpc(options: Omit<RpcOptions, 'network'> & { host: RpcOptions['network'] }): Promise<Rpc>
  CancelScope: typeof CancelScope
}

test('bulk data of every kind passes to and from the first release', { timeout: INSTALL_MS }, async () => {
  const build = await releasedBuild()
  const released = {} as Released
  for (const file of ['rpc/exposed', 'rpc/rpc', 'node/host', 'node/cancel-scope'])
    Object.assign(released, await import(`${build}/${file}.ts`))
  released.expose(import.meta, functions, 'transfers')
  await using mesh = await meshInProcess([expose(import.meta, functions, 'transfers')], 1)
  const current = mesh.actors[0]!
  const identity = await openIdentity()
  const host = await released.startHost({ identity, secret: mesh.secret })
  const self = { name: 'released', id: identity.peerId, addresses: host.addresses() }
  const scope = new released.CancelScope()
  const rpc = await released.startRpc({
    host,
    self,
    scope,
    namespaces: ['transfers'],
    onCancelActor: () => {},
    ...newTree(),
  })
  const overTcp = <T extends typeof current.target>(target: T): T => ({
    ...target,
    addresses: target.addresses.filter((address) => address.includes('/tcp/')),
  })
  try {
    for (const portal of [current.rpc.portal(overTcp(self)), rpc.portal(overTcp(current.target))]) {
      for (const [count, bytes] of [
        [3_000, 10],
        [50, 60_000],
        [10, 300_000],
      ] as const) {
        const expected = await functions.digest(functions.blocks(count, bytes))
        for (const [kind, transfer] of Object.entries(TRANSFERS))
          expect([kind, await transfer(portal, count, bytes)]).toEqual([kind, expected])
      }
    }
  } finally {
    await rpc.close()
    await host.stop()
    scope.close()
  }
})
