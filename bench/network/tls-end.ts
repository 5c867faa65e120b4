import { once } from 'node:events'
import { connect, createServer } from 'node:tls'
import { FrameLink } from '../floors/link.ts'
import { FloorSubject, servePeer } from '../floors/peer.ts'
import { socketWire } from '../floors/socket-wire.ts'
import { readSetup, serveRequests } from './end.ts'
import { PORTS } from './plan.ts'
import { reply } from './workloads.ts'

const { role, host, key, cert } = await readSetup()

if (role === 'callee') {
  const server = createServer({ key, cert, minVersion: 'TLSv1.3' }, (socket) => {
    const link = new FrameLink(socketWire(socket))
    servePeer(link)
    const serve = link.onFrame!
    link.onFrame = (frame) => {
      const [type, id, value] = frame as unknown[]
      serve([type, id, reply(value)])
    }
  })
  await once(server.listen(PORTS.tls, host), 'listening')
  await serveRequests()
} else {
  const socket = connect({ port: PORTS.tls, host, servername: 'localhost', ca: cert })
  await once(socket, 'secureConnect')
  const link = new FrameLink(socketWire(socket))
  await serveRequests({ clients: { tls: new FloorSubject(link, link) } })
}
