// Socket.IO with its default settings, and a room for each key.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { answer } from '../timing/instruments.ts'
import { serveParent } from './remote.ts'
import { type Board, FIRST_BOARD, type Server } from './workload.ts'

interface Emitter {
  emit(event: 'board', board: Board): void
}

interface Socket extends Emitter {
  on(event: 'watch', listener: (key: string) => void): void
  join(room: string): void
}

interface SocketIo {
  on(event: 'connection', listener: (socket: Socket) => void): void
  to(room: string): Emitter
  close(): Promise<void>
}

const load = createRequire(import.meta.url)
const server = createServer()
const io = (load('socket.io') as (server: unknown) => SocketIo)(server)
const boards = new Map<string, Board>()

io.on('connection', (socket) => {
  socket.on('watch', (key) => {
    socket.join(key)
    socket.emit('board', boards.get(key) ?? FIRST_BOARD)
  })
})
server.listen(0, '127.0.0.1')
await once(server, 'listening')

await serveParent({
  address: () => `ws://127.0.0.1:${(server.address() as AddressInfo).port}`,
  set: async (keys, board) => {
    for (const key of keys) {
      boards.set(key, board)
      io.to(key).emit('board', board)
    }
  },
  ask: answer,
} satisfies Server)
await io.close()
