import { expect, test } from 'vitest'
import type { Connection } from '@libp2p/interface'
import type { startNetwork } from '../../../../node/network/network.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { releasedBuild } from '../../../support/released.ts'
import { host } from '../nat/support/relayed.ts'

expectNothingLeft()

const HOSTS = { '0.1.0': 'node/host.ts', '0.2.0': 'node/network/host.ts' } as const

test.each([
  ['0.1.0', 'outbound'],
  ['0.2.0', 'outbound'],
  ['0.2.0', 'inbound'],
] as const)(
  'a worn connection with release %s, %s, is replaced without ending a stream',
  async (release, direction) => {
    const released = (await import(`${await releasedBuild(release)}/${HOSTS[release]}`)) as {
      startHost: typeof startNetwork
    }
    const listen = ['/ip4/127.0.0.1/tcp/0']
    await using old = await host({ listen }, released.startHost)
    await using own = await host({ listen, renewAfterBytes: 8_000, connectionCheckMs: 500 })
    if (direction === 'inbound') await old.connect(own.peerId, own.addresses())
    await eventually('it has arrived', () => direction === 'outbound' || own.isConnected(old.peerId))
    own.follow(
      () => old.addresses(),
      () => () => {},
    )
    let received = 0
    await own.handle('/sink', (stream) => {
      stream.addEventListener('message', ({ data }) => {
        received += data.byteLength
      })
      stream.addEventListener('remoteCloseWrite', () => void stream.close())
    })
    const first = await own.reach(old.peerId, [])
    await eventually('both have it', () => old.isConnected(own.peerId))
    const best = async (): Promise<Connection> => await old.connect(own.peerId, [])
    const worn = await best()
    // Only the released peer sends.
    const stream = await worn.newStream('/sink')
    let sent = 0
    await eventually('the released peer prefers a new connection', async () => {
      for (let frame = 0; frame < 20; frame++) {
        stream.send(Uint8Array.of(1))
        sent++
      }
      return (await best()) !== worn
    })
    await stream.close()
    await eventually('the worn one is closed', () => first.status === 'closed')
    expect(received).toBe(sent)
    expect(own.connections()).toHaveLength(1)
  },
  deadline(300_000),
)
