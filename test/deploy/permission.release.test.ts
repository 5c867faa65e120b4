// Deployed programs that limit themselves with Node's --permission.
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { beforeEach, expect, test, vi } from 'vitest'
import { waitForActor } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { checkout } from '../support/installed.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

vi.setConfig({ testTimeout: deadline(120_000) })

const LIMITS = '--allow-net --allow-fs-read=.'
/** What greenroom itself needs, in a program or a host. */
const FOR_GREENROOM =
  '--permission --allow-net --allow-fs-read=* --allow-fs-write=* --allow-child-process --allow-worker'
const BESIDE_PRELOAD = JSON.stringify(join(checkout, 'deploy/waits.ts'))
const routes = `rights: () => [['fs.read', ${BESIDE_PRELOAD}], ['fs.write', '.'], ['child'], ['worker'], ['inspector']].filter((right) => process.permission.has(...right)).length`

const studio = useStudio()
let site: Site

beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})

test.for([
  { place: 'the start script', start: `node --permission ${LIMITS} server.js`, flags: [] },
  { place: "the script's NODE_OPTIONS", start: `NODE_OPTIONS='--permission ${LIMITS}' node server.js`, flags: [] },
  { place: '--env', start: 'node server.js', flags: ['--env', `NODE_OPTIONS=--permission ${LIMITS}`] },
  { place: 'an audit', start: `node --permission-audit ${LIMITS} server.js`, flags: [] },
])('with the flags in $place, a rollout loses no request and adds no right', async ({ start, flags }) => {
  await hostHere(studio)
  site.script(start)
  const migrate = ['--release-command', `node --permission -p "'migrated ' + process.permission.has('fs.write')"`]
  const shared = [...site.flags, '--instances', '2', '--health', '/healthz', ...migrate, ...flags]
  expect((await command(0, 'deploy', site.write('one', { routes }), ...shared)).stderr).toContain('migrated false')
  expect(await site.underLoad(() => command(0, 'deploy', site.write('two', { routes })))).toEqual(['one', 'two'])
  expect(await site.get('/rights')).toBe('0')
  expect(await rows()).toMatchObject([{ ready: 2, restarts: 0 }])
})

test('an instance without the inspector is replaced at --memory, and does not crash', async () => {
  await hostHere(studio)
  site.script(`node --permission ${LIMITS} server.js`)
  const grow = 'grow: () => (globalThis.kept = Buffer.alloc(220 * 2 ** 20, 1)).length'
  await command(0, 'deploy', site.write('one', { routes: grow }), ...site.flags, '--memory', '250M')
  await site.get('/grow')
  const problem = await eventually('it is replaced', async () => (await rows())[0]!.problem ?? undefined, 30_000)
  expect(problem).toContain('--memory allows')
})

test.for(['', '--allow-fs-read=$RUN', '--allow-fs-read=$RUN --allow-fs-write=$RUN'])(
  'a server listens on a Unix socket with the rights "%s"',
  async (rights) => {
    await hostHere(studio)
    const folder = join(studio.folder, 'sockets')
    mkdirSync(folder)
    site.script(`node --permission ${LIMITS} ${rights} server.js`)
    const listen = "server.listen(process.env.RUN + '/site.sock')"
    await command(0, 'deploy', site.write('one', { listen }), '--on', 'alpha', '--env', `RUN=${folder}`)
    const socket = connect(join(folder, 'site.sock'))
    socket.write('GET / HTTP/1.0\r\n\r\n')
    expect(String(await once(socket, 'data'))).toMatch(/one$/)
    socket.destroy()
  },
)

test('a folder that imports greenroom joins the mesh', async () => {
  await hostHere(studio)
  site.writeMember('one')
  await command(0, 'deploy', site.folder, ...site.flags, '--env', `NODE_OPTIONS=${FOR_GREENROOM}`)
  expect(await (await waitForActor('site')).run(price)).toBe('one')
})

test('a file runs with the flags in its variables', async () => {
  await hostHere(studio)
  const top = `process.getBuiltinModule('http').createServer((_, response) => response.end(String(process.permission.has('addon')))).listen(process.env.PORT)`
  await command(
    0,
    'deploy',
    studio.project.write('one', { top }),
    ...site.flags,
    '--env',
    `NODE_OPTIONS=${FOR_GREENROOM}`,
  )
  expect([await (await waitForActor('shop')).run(price), await site.get()]).toEqual(['one', 'false'])
})

test('a host under --permission stores and runs a folder', async () => {
  await using _alpha = await new Host(studio, 'alpha', [], { env: { NODE_OPTIONS: FOR_GREENROOM } }).start()
  await command(0, 'deploy', site.write('one'), ...site.flags, '--persist', 'uploads')
  await command(0, 'deploy', site.write('two'))
  expect(await site.get()).toBe('two')
})
