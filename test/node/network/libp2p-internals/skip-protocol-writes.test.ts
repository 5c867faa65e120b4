import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p, type Libp2p } from 'libp2p'
import { expect, test } from 'vitest'
import { skipProtocolWrites } from '../../../../node/network/libp2p-internals/skip-protocol-writes.ts'
import { eventually } from '../../../support/eventually.ts'

const start = async (): Promise<Libp2p> =>
  await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  })

test('the peer store records foreign protocols, but not greenroom’s', async () => {
  const [here, there] = [await start(), await start()]
  try {
    for (const { peerStore } of [here, there]) skipProtocolWrites(peerStore)
    const protocols = ['/greenroom/test/1', '/other/1']
    for (const protocol of protocols) await there.handle(protocol, () => {})
    for (const protocol of protocols) await here.dialProtocol(there.getMultiaddrs(), protocol)
    const noted = async (): Promise<string[]> => (await here.peerStore.get(there.peerId)).protocols
    await eventually('the other one is noted', async () => (await noted()).includes('/other/1'))
    expect(await noted()).toEqual(['/other/1'])
  } finally {
    await here.stop()
    await there.stop()
  }
})
