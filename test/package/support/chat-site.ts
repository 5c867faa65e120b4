// A chat with a cookie login, as a user would write it. Logins are entities, so that every instance can read them.
import { fixtureScript } from '../../support/fixture-source.ts'

export const CHAT_PACKAGES = ['fastify@5.12.10', '@fastify/cookie@11.1.6', 'pg@8.23.1']

const ROOMS = fixtureScript(new URL('../fixtures/chat/rooms.ts', import.meta.url))

const SERVER = fixtureScript(new URL('../fixtures/chat/server.ts', import.meta.url))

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
