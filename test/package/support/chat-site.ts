// A chat with a cookie login, as a user would write it. Logins are entities, so that every instance can read them.

export const CHAT_PACKAGES = ['fastify@5.12.10', '@fastify/cookie@11.1.6', 'pg@8.23.1']

const ROOMS = `import { entity } from 'greenroom'

export function post(self, text) {
  self.state.lines.push(self.user + ': ' + text)
}
export function replace(self, fields) {
  Object.assign(self.state, fields)
}
export const rooms = entity(import.meta, 'room', { post, replace }, {
  initial: () => ({ members: ['ada', 'bob'], lines: [] }),
  allow: ({ user, state }) => state.members.includes(user),
  view: ({ lines }) => ({ lines }),
})
export const logins = entity(import.meta, 'login', { replace }, { initial: () => ({}) })
`

const SERVER = `import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import cookie from '@fastify/cookie'
import Fastify from 'fastify'
import { acceptPages, endSessions, joinMesh } from 'greenroom'
import { logins, replace, rooms } from './rooms.js'

await joinMesh({ modules: [rooms, logins] })
const app = Fastify()
await app.register(cookie)

async function userOf({ headers }) {
  const { session } = app.parseCookie(headers.cookie ?? '')
  return session === undefined ? undefined : (await logins.get(session).read()).user
}

const pages = await acceptPages(app.server, {
  authenticate: async (request) => {
    const user = await userOf(request)
    return user && { user, can: ['call room#post', 'call room#$watch', 'call room#$presence'] }
  },
})

const bundle = readFileSync(new URL(import.meta.resolve('greenroom/web')))
app.get('/web.js', (request, reply) => reply.type('text/javascript').send(bundle))
app.get('/', (request, reply) => reply.type('text/html').send(readFileSync('index.html')))
app.get('/pages', async () => process.env.EDITION + ' ' + pages.connections)
app.post('/login', async ({ body: { user, password } }, reply) => {
  if (password !== user + ' knows') return reply.code(401).send()
  const session = randomUUID()
  await logins.get(session).run(replace, { user })
  return reply.setCookie('session', session, { httpOnly: true, sameSite: 'lax' }).send()
})
app.post('/logout', async (request) => {
  const user = await userOf(request)
  await logins.get(request.cookies.session).run(replace, { user: undefined })
  return await endSessions(user)
})
app.post('/members', async ({ body }) => await rooms.get('lobby').run(replace, { members: body }))
await app.listen({ port: Number(process.env.PORT), host: '0.0.0.0' })
`

const PAGE = `<!doctype html>
<form>
  <label>User <input name="user"></label>
  <label>Password <input name="password" type="password"></label>
  <button>Log in</button>
</form>
<p id="status"></p><p id="present"></p><p id="problem"></p><pre id="lines"></pre>
<script type="module">
  import { joinMesh, named } from '/web.js'

  const show = (id, text) => (document.getElementById(id).textContent = text)
  const showProblem = (error) => show('problem', error.code)
  const follow = async (values, render) => {
    for await (const value of values) render(value)
  }
  window.send = (path, body) =>
    fetch(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })

  async function logIn(form) {
    await send('/login', Object.fromEntries(new FormData(form)))
    const mesh = await joinMesh({ url: '/mesh' })
    const lobby = mesh.entity('room', 'lobby')
    window.post = (text) => lobby.run(named('room#post'), text)
    show('status', mesh.status)
    mesh.onStatus((status) => show('status', status))
    await Promise.all([
      follow(lobby.watch(), ({ lines }) => show('lines', lines.join('\\n'))),
      follow(lobby.presence(), (users) => show('present', users.join(' '))),
    ])
  }
  document.forms[0].addEventListener('submit', (event) => {
    event.preventDefault()
    logIn(event.target).catch(showProblem)
  })
</script>
`

export const CHAT_FILES = { 'rooms.js': ROOMS, 'server.js': SERVER, 'index.html': PAGE }
