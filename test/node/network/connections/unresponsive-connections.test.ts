import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { delayInput } from '../../../../node/network/libp2p-internals/transport-input.ts'
import { type Network, startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { startLossyPath } from '../../fixtures/lossy-path.ts'

expectNothingLeft()

const secret = new Uint8Array(randomBytes(32))

async function startOne(): Promise<Network & AsyncDisposable> {
  const network = await startNetwork({ identity: await openIdentity(), secret, listen: ['/ip4/127.0.0.1/tcp/0'] })
  return Object.assign(network, { [Symbol.asyncDispose]: async () => await network.stop() })
}

test('a silent connection is aborted, and a responsive one is kept', async () => {
  await using a = await startOne()
  await using b = await startOne()
  const [, port = ''] = /\/tcp\/(\d+)/.exec(a.addresses()[0] ?? '') ?? []
  await using path = await startLossyPath(Number(port))
  const connection = await b.connect(a.peerId, [`/ip4/127.0.0.1/tcp/${path.port}`])
  await b.abortUnresponsive(a.peerId, 2_000)
  expect([connection.status, b.isConnected(a.peerId)]).toEqual(['open', true])
  path.lose()
  await b.abortUnresponsive(a.peerId, 200)
  await eventually('it is gone', () => !b.isConnected(a.peerId))
  expect(await b.connect(a.peerId, a.addresses())).not.toBe(connection)
})

test('a connection is kept while its answer waits behind data, but not while its input is held', async () => {
  await using a = await startOne()
  await using b = await startOne()
  const [, port = ''] = /\/tcp\/(\d+)/.exec(a.addresses()[0] ?? '') ?? []
  await using path = await startLossyPath(Number(port))
  await a.handle('/test/sink/1', (stream) => stream.addEventListener('message', () => {}))
  const outbound = await b.connect(a.peerId, [`/ip4/127.0.0.1/tcp/${path.port}`])
  const stream = await outbound.newStream('/test/sink/1')
  const inbound = a.connectionsTo(b.peerId)[0]!
  path.throttle()
  // This takes over a second.
  stream.send(new Uint8Array(250_000))
  await a.abortUnresponsive(b.peerId, 400)
  expect(inbound.status).toBe('open')
  const undo = delayInput(inbound, Infinity)
  const sending = setInterval(() => stream.status === 'open' && stream.send(new Uint8Array(1)), 20)
  await a.abortUnresponsive(b.peerId, 400)
  clearInterval(sending)
  undo()
  expect(inbound.status).toBe('aborted')
})
