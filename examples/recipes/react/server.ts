import { createServer } from 'node:http'
import { acceptPages, joinMesh } from 'greenroom'
import { todos } from './todos.ts'

await joinMesh({ mesh: 'todos', modules: [todos] })

const server = createServer((_request, response) => response.writeHead(404).end())
await acceptPages(server, {
  // Everyone is Ada here. Read your own cookie or token instead.
  authenticate: () => ({ user: 'ada', can: ['call todo#add', 'call todo#mark', 'call todo#$watch'] }),
})
server.listen(Number(process.env['API_PORT'] ?? 3000), '127.0.0.1', () => console.log('listening'))
