// Two ZeroMQ dealers with CURVE. Replies come in the order of their requests, so they need no ids.
import { createRequire } from 'node:module'
import { readSetup, serveRequests } from './end.ts'
import { PORTS } from './plan.ts'
import { answer, requestClient } from './request-client.ts'

/** The part of zeromq that is used here. It is installed on demand, so its own types are not available. */
interface Zeromq {
  curveKeyPair(): { publicKey: string; secretKey: string }
  Dealer: new (options: object) => AsyncIterable<[Uint8Array]> & {
    bind(address: string): Promise<void>
    connect(address: string): void
    send(bytes: Uint8Array): Promise<void>
  }
}

const { role, host, tools, invitation } = await readSetup()
const zmq = createRequire(`${tools}/`)('zeromq') as Zeromq
const address = `tcp://${host}:${PORTS.zmq}`
const { publicKey, secretKey } = zmq.curveKeyPair()
const socket = new zmq.Dealer({
  ...(role === 'callee' ? { curveServer: true } : { curveServerKey: invitation }),
  curvePublicKey: publicKey,
  curveSecretKey: secretKey,
  // A send never waits, so callers need no queue.
  sendHighWaterMark: 0,
  sendTimeout: 0,
  linger: 0,
})

async function receiveAll(take: (bytes: Uint8Array) => void): Promise<void> {
  for await (const [bytes] of socket) take(bytes)
}

if (role === 'callee') {
  await socket.bind(address)
  await Promise.all([receiveAll((bytes) => void socket.send(answer(bytes))), serveRequests({ invitation: publicKey })])
} else {
  socket.connect(address)
  const waiting: ((bytes: Uint8Array) => void)[] = []
  const client = requestClient(
    (bytes) =>
      new Promise((resolve, reject) => {
        waiting.push(resolve)
        socket.send(bytes).catch(reject)
      }),
  )
  await Promise.all([receiveAll((bytes) => waiting.shift()!(bytes)), serveRequests({ clients: { zmq: client } })])
}
