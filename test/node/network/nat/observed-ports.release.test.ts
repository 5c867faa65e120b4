import { randomBytes } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import type { Libp2p } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { BlockedPeers } from '../../../../node/network/connections/blocked-peers.ts'
import { Dialling } from '../../../../node/network/connections/dialling.ts'
import { type Identity, openIdentity } from '../../../../node/network/security/identity.ts'
import { startNode } from '../../../../node/network/libp2p-node.ts'
import { MeshSecrets } from '../../../../node/network/security/mesh-secrets.ts'
import type { Services } from '../../../../node/network/libp2p-node.ts'
import { ObservedPorts, serveObservedAddress } from '../../../../node/network/nat/observed-ports.ts'
import { SETTLE_MS, DuplicateConnections } from '../../../../node/network/connections/duplicate-connections.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'

expectNothingLeft()

const secret = new Uint8Array(randomBytes(32))

interface Node extends AsyncDisposable {
  readonly node: Libp2p
  readonly dialling: Dialling
  readonly ports: ObservedPorts
  readonly address: string
}

async function start(identity: Identity): Promise<Node> {
  const barred = new BlockedPeers()
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const node = await startNode({ identity, secret: new MeshSecrets(secret) }, listen, barred, new EventEmitter(), {})
  const { parts } = node.services as unknown as Pick<Services, 'parts'>
  const surplus = new DuplicateConnections(node)
  await serveObservedAddress(node)
  return {
    node,
    dialling: new Dialling(node, barred, parts),
    ports: new ObservedPorts(parts, new AbortController().signal),
    address: node.getMultiaddrs().join(),
    [Symbol.asyncDispose]: async () => {
      surplus.close()
      await node.stop()
    },
  }
}

test.each(['lower', 'higher'])(
  'the connection that observes a port of the %s peer id carries no calls, and stays open while the port is in use',
  async (which) => {
    const [lower, higher] = [await openIdentity(), await openIdentity()].toSorted((a, b) =>
      a.peerId < b.peerId ? -1 : 1,
    )
    await using member = await start(which === 'lower' ? lower! : higher!)
    await using relay = await start(which === 'lower' ? higher! : lower!)
    const ends = [
      { from: member, to: relay },
      { from: relay, to: member },
    ]
    const used = async (): Promise<string[]> =>
      await Promise.all(
        ends.map(async ({ from, to }) => (await from.dialling.connect(to.node.peerId.toString(), [])).id),
      )
    await relay.dialling.connect(member.node.peerId.toString(), [member.address])
    await eventually('both are connected', () => member.node.getConnections().length === 1)
    const before = await used()
    await member.ports.use(relay.address, AbortSignal.timeout(10_000), async () => {
      expect(await used()).toEqual(before)
      await delay(2 * SETTLE_MS)
      expect(await used()).toEqual(before)
      for (const { from } of ends) expect(from.node.getConnections()).toHaveLength(2)
    })
    expect(member.node.getConnections().map(({ id }) => id)).toEqual([before[0]])
  },
)
