// Chat rooms over WebSockets, with who is online. The rooms live in memory, each in one server.
//   node examples/rooms.ts 8001      also with 8002 and 8003, in two more terminals
// Open http://localhost:8001/?name=ada and http://localhost:8002/?name=bob, and then stop a server with Ctrl-C.
import { EventEmitter, on, once } from 'node:events'
import { createServer } from 'node:http'
import { currentSignal, joinMesh, openNursery, presence, sharded } from 'greenroom'
import { type WebSocket, WebSocketServer } from 'ws'

interface Room {
  lines: string[]
  readonly events: EventEmitter
}

export function say(room: Room, line: string): void {
  room.lines = [...room.lines.slice(-49), line]
  room.events.emit('line')
}

export async function* watch(room: Room): AsyncGenerator<string[]> {
  const changes = on(room.events, 'line', { signal: currentSignal() })
  yield room.lines
  for await (const _ of changes) yield room.lines
}

const rooms = sharded(
  import.meta,
  'rooms',
  { say, watch },
  {
    open: (_key, lines: string[] = []) => ({ lines, events: new EventEmitter().setMaxListeners(0) }),
    close: (room) => room.lines,
  },
)
const online = presence<null>('online')

async function serve(socket: WebSocket, query: URLSearchParams): Promise<void> {
  const name = query.get('name') || 'somebody'
  const room = rooms.get(query.get('room') || 'lobby')
  const messages = on(socket, 'message', { close: ['close'] })
  using _entry = await online.add(name, null)
  await openNursery(async (nursery) => {
    nursery.start(async () => {
      for await (const lines of room.with({ retry: 'idempotent' }).run(watch)) socket.send(JSON.stringify({ lines }))
    })
    nursery.start(async () => {
      for await (const _ of online.watch())
        socket.send(JSON.stringify({ online: (await online.list()).map(({ key }) => key).toSorted() }))
    })
    for await (const [text] of messages) await room.run(say, `${name}: ${text}`)
    nursery.cancel()
  })
}

const PAGE = `<!doctype html><title>Rooms</title><p id="online"></p><pre id="lines"></pre><input id="text" autofocus>
<script>
const socket = new WebSocket('ws://' + location.host + location.search)
socket.onmessage = ({ data }) => {
  const news = JSON.parse(data)
  if (news.lines) lines.textContent = news.lines.join('\\n')
  else online.textContent = 'Online: ' + news.online.join(', ')
}
socket.onclose = () => (online.textContent = 'This server has stopped.')
text.onchange = () => (socket.send(text.value), (text.value = ''))
</script>`

const port = Number(process.argv[2] ?? 8001)
const mesh = await joinMesh({ mesh: 'rooms', name: `server-${port}`, modules: [rooms] })
const server = createServer((_request, response) => response.setHeader('content-type', 'text/html').end(PAGE))
const sockets = new WebSocketServer({ server, maxPayload: 1_000 })
sockets.on('connection', (socket, { url = '' }) => {
  serve(socket, new URLSearchParams(url.split('?')[1])).catch(() => socket.terminate())
})
server.listen(port, 'localhost', () => console.log(`http://localhost:${port}/?name=ada`))

// Leaving hands the rooms to the other servers.
await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
for (const socket of sockets.clients) socket.terminate()
server.close()
await mesh.leave()
