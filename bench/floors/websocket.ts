import { once } from 'node:events'
import type { AddressInfo, Socket } from 'node:net'
import { WebSocket, WebSocketServer } from 'ws'
import { runFloor } from './floor.ts'
import { type ByteWire, FrameLink } from './link.ts'

function linkOf(websocket: WebSocket, socket: Socket): FrameLink {
  const write = (bytes: Uint8Array): boolean => {
    websocket.send(bytes)
    return !socket.writableNeedDrain
  }
  const wire: ByteWire = { write, onData: undefined, onDrain: undefined }
  websocket.on('message', (bytes: Buffer) => wire.onData?.(bytes))
  socket.on('drain', () => wire.onDrain?.())
  return new FrameLink(wire)
}

/** The frames of the TCP floor, in plain WebSocket messages. */
await runFloor<number>(import.meta.filename, {
  listen: async (onLink) => {
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
    server.on('connection', (websocket, { socket }) => onLink(linkOf(websocket, socket)))
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  },
  connect: async (port) => {
    const websocket = new WebSocket(`ws://127.0.0.1:${port}`)
    const [[response]] = await Promise.all([once(websocket, 'upgrade'), once(websocket, 'open')])
    const link = linkOf(websocket, (response as { socket: Socket }).socket)
    return { calls: link, data: link, close: () => websocket.terminate() }
  },
})
