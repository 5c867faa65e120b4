import { once } from 'node:events'
import { connect } from 'node:net'
import { SpPipe } from '../../node/network/transports/sp/sp-pipe.ts'
import { listenSp } from '../../node/network/transports/sp/sp-server.ts'
import { runFloor } from './floor.ts'
import { type ByteWire, FrameLink } from './link.ts'

const PAIR = { protocol: 'PAIR0', isIpc: false, maxBytes: 1024 * 1024 } as const
const NO_HEAD = new Uint8Array()

function linkOf(pipe: SpPipe): FrameLink {
  const write = (bytes: Uint8Array): boolean => {
    pipe.send(NO_HEAD, bytes)
    return !pipe.socket.writableNeedDrain
  }
  const wire: ByteWire = { write, onData: undefined, onDrain: undefined }
  pipe.onMessage = (bytes) => wire.onData?.(bytes)
  pipe.socket.on('drain', () => wire.onDrain?.())
  return new FrameLink(wire)
}

/** The frames of the TCP floor, in plain PAIR messages. The framing is greenroom's, not libnng's. */
await runFloor<number>(import.meta.filename, {
  listen: async (onLink) => {
    const server = await listenSp({ host: '127.0.0.1', port: 0 }, { ...PAIR, onPipe: (pipe) => onLink(linkOf(pipe)) })
    return server.port!
  },
  connect: async (port) => {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')
    const link = linkOf(new SpPipe(socket, PAIR))
    return { calls: link, data: link, close: () => void socket.destroy() }
  },
})
