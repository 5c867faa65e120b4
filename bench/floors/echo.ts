// The floor for calls between hosts: sequential echoes over bare TCP. With the argument `answer` it is the server.
// Otherwise it is a client that takes tasks over IPC.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { roundTrips } from '../timing/load.ts'
import { percentile } from '../timing/statistics.ts'

/** Wire size of a greenroom call with the benchmark's argument. */
const BYTES = 192

export interface EchoTask {
  readonly address: string
  readonly port: number
  readonly windowMs: number
}

async function callsTo(socket: Socket, windowMs: number): Promise<{ rate: number; p50: number }> {
  const bytes = Buffer.alloc(BYTES, 1)
  const call = async (): Promise<void> => {
    const answered = Promise.withResolvers<void>()
    socket.once('data', () => answered.resolve())
    socket.write(bytes)
    await answered.promise
  }
  const { rate, us } = await roundTrips(windowMs, call)
  return { rate, p50: percentile(us, 50) }
}

if (process.argv[2] === 'answer') {
  const server = createServer({ noDelay: true }, (socket) => socket.pipe(socket))
  await once(server.listen(0, '0.0.0.0'), 'listening')
  process.send?.({ port: (server.address() as AddressInfo).port })
} else {
  const sockets = new Map<string, Socket>()
  process.on('message', ({ address, port, windowMs }: EchoTask) => {
    void (async () => {
      let socket = sockets.get(address)
      if (socket === undefined) {
        socket = connect({ host: address, port, noDelay: true })
        sockets.set(address, socket)
        await once(socket, 'connect')
      }
      process.send?.(await callsTo(socket, windowMs))
    })()
  })
  process.send?.({ port: 0 })
}
process.once('disconnect', () => process.exit())
