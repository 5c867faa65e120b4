// Streams between this build and releases, over TCP, where this build offers growing windows.
// Isolated: it loads a second copy of the library.
import { globSync } from 'node:fs'
import { expect, test } from 'vitest'
import { expose } from '../../index.ts'
import type { startNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Rpc, RpcOptions } from '../../rpc/rpc.ts'
import { functions, TRANSFERS } from '../rpc/fixtures/transfers.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { meshInProcess, newTree } from '../support/mesh-in-process.ts'
import { ALL_RELEASES, oldestAndNewest, releasedBuild } from '../support/released.ts'

interface Released {
  expose: typeof expose
  /** Later named `startNetwork`. */
  startHost?: typeof startNetwork
  startNetwork: typeof startNetwork
  startRpc(options: RpcOptions & { host: RpcOptions['network'] }): Promise<Rpc>
  CancelScope: typeof CancelScope
}

const transfers = expose(import.meta, functions, 'transfers')
const FILES = ['rpc/**/{exposed,rpc}.ts', 'node/**/{host,network,cancel-scope}.ts']
const RELEASES = oldestAndNewest(ALL_RELEASES)

test.each(RELEASES)('bulk data of every kind passes to and from %s', { timeout: INSTALL_MS }, async (release) => {
  const build = await releasedBuild(release)
  const released = {} as Released
  for (const file of globSync(FILES, { cwd: build })) Object.assign(released, await import(`${build}/${file}`))
  released.expose(import.meta, functions, 'transfers')
  await using mesh = await meshInProcess([transfers], 1)
  const current = mesh.actors[0]!
  const identity = await openIdentity()
  const host = await (released.startHost ?? released.startNetwork)({ identity, secret: mesh.secret })
  const self = { name: 'released', id: identity.peerId, addresses: host.addresses() }
  const scope = new released.CancelScope()
  const rpc = await released.startRpc({
    host,
    network: host,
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
        // These fit a lane, once the first has measured the link.
        [1, 200_000],
        [1, 200_000],
        [1, 1_000_000],
        [1, 1_000_000],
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
