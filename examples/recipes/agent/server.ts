import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { acceptPages, joinMesh } from 'greenroom'
import { agent } from './agent.ts'

const client = readFileSync(new URL(import.meta.resolve('greenroom/web')))
const page = readFileSync(new URL('page.html', import.meta.url))
const server = createServer((request, response) => {
  const isClient = request.url === '/greenroom.js'
  response.writeHead(200, { 'content-type': isClient ? 'text/javascript' : 'text/html' }).end(isClient ? client : page)
})

await joinMesh({ mesh: 'dev', name: 'agent', modules: [agent] })
// Every visitor is ada here. Read the user from your own login instead.
await acceptPages(server, { path: '/mesh', authenticate: () => ({ user: 'ada', can: ['call agent#*'] }) })
server.listen(Number(process.env['PORT'] ?? 3000), '127.0.0.1', () => console.log('listening'))
