import { joinMesh } from '/greenroom.js'

const roomName = new URLSearchParams(location.search).get('room') ?? 'lobby'
const byId = (id) => document.getElementById(id)

async function openRoom() {
  const mesh = await joinMesh({ url: '/mesh' })
  const room = mesh.entity('room', roomName)
  onSubmit('post', ({ text }) => {
    const [, seconds, note] = /^\/remind (\d+) (.+)/.exec(text) ?? []
    if (note === undefined) return room.run('post', text)
    return mesh.workflow('reminder', `${mesh.user}/${Date.now()}`).start(roomName, Number(seconds), note)
  })
  showChat(mesh)
  await Promise.all([
    follow(room.watch(), showLines),
    follow(room.presence(), showPresent),
    follow(mesh.entity('ranking', 'busiest').watch(), showRanking),
  ])
}

async function follow(values, show) {
  for await (const value of values) show(value)
}

/** Posts to the server, and then loads the page again with its new cookie. */
async function changeLogin(path, fields) {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(path, { method: 'POST', headers, body: JSON.stringify(fields) })
  if (!response.ok) throw new Error((await response.json()).message)
  location.reload()
}

/** The form is emptied at once, so that one can type on. After a failure, its empty fields get their text back. */
function onSubmit(id, send) {
  const form = byId(id)
  form.onsubmit = (event) => {
    event.preventDefault()
    const fields = Object.fromEntries(new FormData(form))
    form.reset()
    byId('problem').textContent = ''
    send(fields).catch((error) => {
      for (const [name, value] of Object.entries(fields)) form.elements[name].value ||= value
      showProblem(error)
    })
  }
}

/** `append` adds strings as text, so nothing that a user writes becomes HTML. */
function element(tag, ...children) {
  const made = document.createElement(tag)
  made.append(...children)
  return made
}

function showChat(mesh) {
  const showStatus = (status) => {
    byId('status').className = status
    byId('status').textContent = status === 'connected' ? `connected as ${mesh.user}` : status
  }
  showStatus(mesh.status)
  mesh.onStatus(showStatus)
  byId('room').textContent = `# ${roomName}`
  byId('chat').hidden = false
}

function showLines({ lines }) {
  const items = lines.map(({ user, text, at }) => {
    const time = new Date(at).toLocaleTimeString([], { timeStyle: 'short' })
    return element('li', element('b', user), element('time', time), element('p', text))
  })
  byId('lines').replaceChildren(...items)
}

function showPresent(users) {
  byId('present').replaceChildren(...users.map((user) => element('li', user)))
}

function showRanking({ top }) {
  const items = top.map(({ room, total }) => {
    const link = element('a', `# ${room}`, element('small', total.toLocaleString()))
    link.href = `?${new URLSearchParams({ room })}`
    if (room === roomName) link.ariaCurrent = 'page'
    return element('li', link)
  })
  byId('ranking').replaceChildren(...items)
}

function showProblem(error) {
  if (error.code === 'LOGIN_REFUSED') {
    byId('chat').hidden = true
    byId('login').hidden = false
    return
  }
  // The error that a remote function has thrown is the cause.
  byId('problem').textContent = error.cause?.message ?? error.message
}

onSubmit('login', (fields) => changeLogin('/login', fields))
byId('logout').onclick = () => changeLogin('/logout', {}).catch(showProblem)
openRoom().catch(showProblem)
