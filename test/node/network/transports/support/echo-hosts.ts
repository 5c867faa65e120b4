import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { expect } from 'vitest'
import type { NetworkOptions } from '../../../../../node/network/network-options.ts'
import { type Network, startNetwork } from '../../../../../node/network/network.ts'
import { readAddresses } from '../../../../../node/network/read-addresses.ts'
import { openIdentity } from '../../../../../node/network/security/identity.ts'

const ECHO = '/greenroom-test/echo'
const secret = new Uint8Array(randomBytes(32))

/** A host that echoes streams. Without an address it only dials. */
export async function echoHost(
  url?: string,
  options: Partial<NetworkOptions> = {},
): Promise<Network & AsyncDisposable> {
  const listen = readAddresses(url ?? [], 'listen', 'listen')
  const network = await startNetwork({ identity: await openIdentity(), secret, gossips: false, listen, ...options })
  await network.handle(ECHO, (stream) => stream.addEventListener('message', ({ data }) => void stream.send(data)))
  return { ...network, [Symbol.asyncDispose]: async () => await network.stop() }
}

export async function expectEcho(connection: Connection, content: number | Buffer = 100): Promise<void> {
  const sent = typeof content === 'number' ? randomBytes(content) : content
  const stream = await connection.newStream(ECHO)
  stream.send(Buffer.from(sent))
  const chunks: Uint8Array[] = []
  let received = 0
  for await (const chunk of stream) {
    chunks.push(chunk.subarray())
    received += chunk.byteLength
    if (received >= sent.length) break
  }
  expect(Buffer.concat(chunks).equals(sent)).toBe(true)
}

/** A plain socket to a host's first address. */
export async function socketTo(network: Network): Promise<Socket> {
  const [, kind, place = '', , port] = network.addresses()[0]!.split('/')
  const socket = kind === 'unix' ? connect(decodeURIComponent(place)) : connect(Number(port), place)
  await once(socket, 'connect')
  return socket.on('error', () => {}).resume()
}
