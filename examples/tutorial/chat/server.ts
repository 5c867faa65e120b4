import { readFileSync } from 'node:fs'
import cookie from '@fastify/cookie'
import files from '@fastify/static'
import Fastify from 'fastify'
import { acceptPages, joinMesh } from 'greenroom'
import { accounts, loginOf, sessions } from './logins.ts'
import { rankings } from './rankings.ts'
import { reminders } from './reminders.ts'
import { rooms } from './rooms.ts'
import { routes } from './routes.ts'

await joinMesh({ modules: [rooms, reminders, rankings, accounts, sessions] })

const app = Fastify({ logger: { level: 'warn' }, trustProxy: true })
await app.register(cookie)
await app.register(routes)
await app.register(files, { root: new URL('public', import.meta.url) })

const client = readFileSync(new URL(import.meta.resolve('greenroom/web')))
app.get('/greenroom.js', (_request, reply) => reply.type('text/javascript').send(client))

const can = ['call room#post', 'call room#$watch', 'call room#$presence', 'call ranking#$watch', 'call reminder#start']
await acceptPages(app.server, {
  path: '/mesh',
  authenticate: async (request) => {
    const login = await loginOf(app.parseCookie(request.headers.cookie ?? '').session)
    return login && { user: login.user, expires: login.expires, can }
  },
})

const port = Number(process.env.PORT ?? 3000)
await app.listen({ port, host: process.env.HOST ?? '0.0.0.0' })
console.log(`listening on port ${port}`)
