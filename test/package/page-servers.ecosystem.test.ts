// acceptPages on the servers of real frameworks, each with its own login and its own WebSocket.
import { readFileSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type * as Web from '../../web/index.ts'
import { hasChromium, launchBrowser } from '../support/browser.ts'
import { checkout, INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const PACKAGES = [
  'express@5.3.0',
  'express-session@1.19.0',
  'express-ws@5.0.2',
  'fastify@5.12.10',
  '@fastify/cookie@11.1.6',
  '@fastify/session@11.2.2',
  '@fastify/websocket@11.3.8',
  'hono@5.0.9',
  '@hono/node-server@2.2.0',
  'ws@8',
]

const guide = readFileSync(join(checkout, 'docs/guides/pages.md'), 'utf8')
/** The lines below a comment in the guide's examples. */
const snippet = (comment: string): string => new RegExp(`^// ${comment}.*\n((?:[^\`\n].*\n)+)`, 'm').exec(guide)![1]!

const COMMON = `
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { acceptPages, currentUser, expose, joinMesh } from 'greenroom'

const secret = 'a secret that has at least 32 characters'
const bundle = readFileSync(new URL(import.meta.resolve('greenroom/web')), 'utf8')
const loginOf = (user) => (user ? { user, can: ['call desk#whoAmI'] } : undefined)
const mesh = await joinMesh({ name: 'web', modules: [expose(import.meta, { whoAmI: () => currentUser() }, 'desk')] })

function announce(server, close = promisify(server.close.bind(server))) {
  console.log('port', server.address().port)
  process.stdin.resume().once('end', async () => {
    await close()
    await mesh.leave()
  })
}
`

const SERVERS = {
  express: `
import express from 'express'
import session from 'express-session'
import expressWs from 'express-ws'

const sessions = session({ secret, resave: false, saveUninitialized: false })
const { app } = expressWs(express())
app.use(sessions)
app.get('/', (request, response) => response.send('<p>home'))
app.get('/web.js', (request, response) => response.type('js').send(bundle))
app.post('/login', (request, response) => {
  request.session.user = 'ada'
  response.end()
})
app.ws('/own', (socket) => socket.send('own'))
const server = app.listen(0, '127.0.0.1')
await acceptPages(server, {
  authenticate: async (request) => {
    ${snippet('express-session')}
    return loginOf(user)
  },
})
if (!server.listening) await once(server, 'listening')
announce(server)`,

  fastify: `
import cookie from '@fastify/cookie'
import session from '@fastify/session'
import websocket from '@fastify/websocket'
import Fastify from 'fastify'

const app = Fastify()
await app.register(cookie)
await app.register(session, { secret, cookie: { secure: false } })
await app.register(websocket)
app.get('/', (request, reply) => reply.type('text/html').send('<p>home'))
app.get('/web.js', (request, reply) => reply.type('text/javascript').send(bundle))
app.post('/login', (request, reply) => {
  request.session.user = 'ada'
  reply.send()
})
app.get('/own', { websocket: true }, (socket) => socket.send('own'))
await acceptPages(app.server, {
  authenticate: async (request) => {
    ${snippet('@fastify/session')}
    return loginOf(name)
  },
})
await app.listen({ port: 0, host: '127.0.0.1' })
announce(app.server, () => app.close())`,

  hono: `
import { serve, upgradeWebSocket } from '@hono/node-server'
import { Hono } from 'hono'
import { setSignedCookie } from 'hono/cookie'
import { parseSigned } from 'hono/utils/cookie'
import { WebSocketServer } from 'ws'

const app = new Hono()
app.get('/', (c) => c.html('<p>home'))
app.get('/web.js', (c) => c.body(bundle, 200, { 'content-type': 'text/javascript' }))
app.post('/login', async (c) => {
  await setSignedCookie(c, 'user', 'ada', secret, { httpOnly: true })
  return c.body(null)
})
app.get('/own', upgradeWebSocket(() => ({ onOpen: (event, socket) => socket.send('own') })))
const websocket = { server: new WebSocketServer({ noServer: true }) }
const server = serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1', websocket })
await acceptPages(server, {
  authenticate: async (request) => loginOf((await parseSigned(request.headers.cookie ?? '', secret)).user),
})
if (!server.listening) await once(server, 'listening')
announce(server)`,
}

// Globals of the page, for the functions that `evaluate` runs there.
declare const web: typeof Web

describe.skipIf(!hasChromium)('acceptPages (needs chromium)', () => {
  let project: string

  useRuntimeDir()
  beforeAll(async () => {
    project = await newProject({ packages: PACKAGES })
  }, INSTALL_MS)
  afterAll(async () => await rm(project, { recursive: true, force: true }))

  test.each(Object.entries(SERVERS))(
    "uses the cookie of %s, beside that server's own WebSocket",
    async (name, code) => {
      const file = join(project, `${name}.js`)
      await writeFile(file, COMMON + code)
      const server = await startProgram(file, { cwd: project, fromModules: true })
      const [, port] = (await server.waitForLine('port', 30_000)).split(' ')
      await using browser = await launchBrowser()
      const page = await browser.newPage()
      await page.goto(`http://127.0.0.1:${port}/`)
      await page.evaluate("import('/web.js').then((web) => void Object.assign(globalThis, { web }))")

      const outcome = await page.evaluate(async () => {
        const before = await web.joinMesh({ url: '/mesh' }).catch(({ code }: Web.GreenroomError) => code)
        await fetch('/login', { method: 'POST' })
        const mesh = await web.joinMesh({ url: '/mesh' })
        const socket = new WebSocket('/own')
        const own = await new Promise((resolve) => socket.addEventListener('message', ({ data }) => resolve(data)))
        socket.close()
        return { before, own, user: await mesh.portal('web').call('desk#whoAmI') }
      })
      expect(outcome).toEqual({ before: 'LOGIN_REFUSED', own: 'own', user: 'ada' })

      // The page is still connected, and must not keep the server from closing.
      server.endInput()
      expect(await server.waitForExit(30_000)).toEqual({ code: 0, signal: null })
      expect(server.stderr).toEqual(QUIET)
    },
  )
})
