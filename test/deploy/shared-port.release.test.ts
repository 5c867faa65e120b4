import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, expect, test } from 'vitest'
import { findActors } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { isAlive } from '../support/process-watcher.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, rows } from './support.ts'

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})
const up = async (name = 'alpha', ...flags: string[]): Promise<Host> => await new Host(studio, name, flags).start()
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

const untilServed = async (edition: string): Promise<unknown> =>
  await eventually(`${edition} is served`, async () => (await site.get()) === edition, 30_000)

test('a version that fails its health check gets no request', async () => {
  await hostHere(studio)
  await deploy(0, site.write('one'), ...site.flags, '--health', '/healthz')
  const answers = await site.underLoad(async () => {
    site.write('sick', { routes: 'healthz: (response) => (response.statusCode = 503)' })
    expect(await deploy(1, site.folder, '--start-timeout', '4s')).toContain('/healthz answers with status 503')
  })
  expect(answers).toEqual(['one'])
})

test.each([
  [
    'a host',
    "server.listen(Number(process.env.PORT), '127.0.0.1', () => server.address().port == process.env.PORT || process.exit(9))",
  ],
  ['options', "server.listen({ port: process.env.PORT, host: '0.0.0.0', reusePort: true })"],
  [
    'a test for a free port first',
    "const probe = require('net').createServer().listen(process.env.PORT, () => probe.close(() => setTimeout(() => server.listen(process.env.PORT), 1500)))",
  ],
  ['a second port', "server.listen(process.env.PORT); require('http').createServer(answer).listen(process.env.OTHER)"],
])('a server that listens with %s loses no request', async (_how, listen) => {
  await hostHere(studio)
  await deploy(
    0,
    site.write('one', { listen }),
    ...site.flags,
    '--instances',
    '2',
    '--env',
    `OTHER=${await freePort()}`,
  )
  expect(await site.underLoad(() => deploy(0, site.write('two', { listen })))).toEqual(['one', 'two'])
  expect(await rows()).toMatchObject([{ restarts: 0 }])
})

test('a server on the loopback address is reached on no other', async () => {
  await hostHere(studio)
  const listen = "server.listen(process.env.PORT, '127.0.0.1')"
  await deploy(0, site.write('one', { listen }), ...site.flags)
  await deploy(0, site.write('two', { listen }))
  await expect(once(connect(site.port, '127.0.0.2'), 'connect')).rejects.toThrow('ECONNREFUSED')
})

test('a slow server with a fixed port and no --port loses no request', async () => {
  await hostHere(studio)
  const listen = `setTimeout(() => server.listen(${site.port}), 2000)`
  await deploy(0, site.write('one', { listen }), '--on', 'alpha')
  await eventually('it listens', async () => await site.get().catch(() => false), 20_000)
  expect(await site.underLoad(() => deploy(0, site.write('two', { listen })))).toEqual(['one', 'two'])
})

test('a long request and a slow download outlast a rollout, and a WebSocket gets its goodbye', async () => {
  await hostHere(studio)
  const listen = `server.listen(process.env.PORT).on('upgrade', (_, socket) => {
    socket.write('hello ')
    process.on('SIGTERM', () => { socket.end('goodbye'); server.close((error) => console.log('closed with', error)) })
  })`
  const flag = JSON.stringify(join(site.folder, 'flag'))
  const routes = `big: () => 'x'.repeat(50e6), long: async () => { while (!fs.existsSync(${flag})) await delay(20); return 'whole' }`
  await deploy(0, site.write('one', { listen, routes }), ...site.flags, '--drain', '10m')
  const long = site.get('/long')
  const download = await site.open('/big')
  const upgraded = connect(site.port, '127.0.0.1')
  upgraded.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n')
  const talk = text(upgraded)
  const silent = text(connect(site.port, '127.0.0.1'))

  const deploying = deploy(0, site.write('two'))
  expect(await silent).toBe('')
  site.put('flag', '')
  expect(await long).toBe('whole')
  expect(await text(download)).toHaveLength(50e6)
  expect(await deploying).not.toContain('of --drain')
  expect(await talk).toBe('hello goodbye')
  expect((await command(0, 'logs', 'site')).stdout).toContain('closed with undefined')
})

test('a rollout reports the request that --drain cuts, and kills a server that ignores SIGTERM', async () => {
  await hostHere(studio)
  const routes = 'endless: (response) => new Promise(() => response.flushHeaders())'
  await deploy(0, site.write('one', { routes, top: "process.on('SIGTERM', () => {})" }), ...site.flags, '--drain', '1s')
  const endless = text(await site.open('/endless')).catch(String)
  expect(await deploy(0, site.write('two'))).toMatch(
    /1 request in flight \(GET \/endless\), after the 1000 ms of --drain[^]*was killed/,
  )
  expect(await endless).toContain('aborted')
})

test('a stream of HTTP/2 over TLS outlasts a rollout, and its session is told to go', async () => {
  await hostHere(studio)
  const pem = execFileSync('openssl', 'req -x509 -newkey rsa:2048 -nodes -subj /CN=site -keyout -'.split(' '), {
    stdio: 'pipe',
  })
  const listen =
    "require('http2').createSecureServer({ key: process.env.PEM, cert: process.env.PEM }, answer).listen(process.env.PORT)"
  const routes = "long: async (response) => { while (!response.stream.session.closed) await delay(20); return 'whole' }"
  const variables = site.put('prod.env', `PEM="${pem.toString()}"`)
  await deploy(0, site.write('one', { listen, routes }), ...site.flags, '--env-file', variables, '--health', '/')
  const session = connectHttp2(`https://localhost:${site.port}`, { rejectUnauthorized: false })
  const answer = text(session.request({ ':path': '/long' }))
  expect(await deploy(0, site.write('two', { listen }))).not.toContain('of --drain')
  expect(await answer).toBe('whole')
})

test('connections wait while a killed instance restarts', async () => {
  await hostHere(studio)
  await deploy(0, site.write('one'), ...site.flags)
  const pid = Number(await site.get('/pid'))
  process.kill(pid, 'SIGKILL')
  await pollSlowly('the root has seen it', async () => (await rows())[0]!.restarts === 1)
  expect(Number(await site.get('/pid'))).not.toBe(pid)
  expect((await rows())[0]!.problem).toContain('SIGKILL')
})

test('a host that stops refuses new connections, finishes its requests, and serves again when it is back', async () => {
  await using alpha = await up()
  const routes = "long: (response) => (response.flushHeaders(), delay(4000, 'whole'))"
  await deploy(0, site.write('one', { routes }), ...site.flags, '--env', 'MOTTO=break a leg', '--drain', '1m')
  const pid = Number(await site.get('/pid'))
  const long = text(await site.open('/long'))
  const stopping = alpha.stop()
  await eventually('it refuses', async () => (await site.get().catch(String)).includes('ECONNREFUSED'))
  expect(isAlive(pid)).toBe(true)
  expect(await long).toBe('whole')
  await stopping
  await alpha.start()
  await untilServed('one')
  expect(JSON.parse(await site.get('/env'))).toMatchObject({ MOTTO: 'break a leg' })
})

test('a new --port closes the old one', async () => {
  await hostHere(studio)
  await deploy(0, site.write('one'), ...site.flags)
  const moved = new Site(studio.folder, await freePort())
  await deploy(0, site.folder, ...moved.flags)
  expect(await moved.get()).toBe('one')
  await expect(site.get()).rejects.toThrow('ECONNREFUSED')
})

test('a port that another program has, or that the server ignores, fails the deploy', async () => {
  await hostHere(studio)
  const other = await freePort()
  site.write('one', { listen: `server.listen(${other})` })
  expect(await deploy(1, site.folder, ...site.flags, '--start-timeout', '4s')).toContain(`give --port ${other}`)
  await using _squatter = createServer((socket) => socket.end()).listen(site.port)
  const said = await deploy(
    1,
    site.write('one', { listen: 'setTimeout(() => server.listen(process.env.PORT), 2000)' }),
    ...site.flags,
  )
  expect(said).toContain('EADDRINUSE')
  expect(said).not.toContain('--stop-first')
})

test.each([
  ['node server.js | cat', undefined],
  ['node server.js', "require('cluster').isPrimary ? require('cluster').fork() : server.listen(process.env.PORT)"],
])('a server in a further process needs --stop-first for its rollouts: %s', async (script, listen) => {
  await hostHere(studio)
  site.script(script)
  expect(await deploy(0, site.write('one', { listen }), ...site.flags, '--health', '/')).toContain('cannot be shared')
  expect(await deploy(1, site.write('two', { listen }))).toMatch(/give --stop-first.*cannot be shared/)
  expect(await site.get()).toBe('one')
  await deploy(0, site.folder, '--stop-first')
  expect(await deploy(1, site.folder, '--instances', '2')).toContain('--instances 1')
  expect(await site.get()).toBe('two')
})

test('a server in a further process is told that it must listen on localhost', async () => {
  await hostHere(studio)
  site.script('node server.js | cat')
  site.write('one', { listen: "server.listen(process.env.PORT, '127.0.0.2')" })
  expect(await deploy(1, site.folder, ...site.flags, '--start-timeout', '2s')).toContain(`${site.port} of localhost`)
})

test('the --main of a file shares its port too, and gets its variables', async () => {
  await hostHere(studio)
  const write = (edition: string): string =>
    studio.project.write(edition, {
      serve: `(await import('node:http')).createServer((_, r) => setTimeout(() => r.end('${edition} ' + process.env.ACT), 50)).listen(process.env.PORT)`,
    })
  await deploy(0, write('one'), ...site.flags, '--main', 'serve', '--instances', '2', '--health', '/', '--env', 'ACT=I')
  expect(await site.underLoad(() => deploy(0, write('two')))).toEqual(['one I', 'two I'])
  await eventually('two actors are left', () => findActors('shop').length === 2)
})

test('twenty instances are replaced without a lost request', async () => {
  await hostHere(studio)
  const write = (edition: string): string => site.write(edition, { routes: `page: () => delay(20, '${edition}')` })
  await deploy(0, write('one'), ...site.flags, '--instances', '20', '--health', '/')
  expect(await site.underLoad(() => deploy(0, write('two')), '/page')).toEqual(['one', 'two'])
  expect((await command(0, 'deployments')).stdout).toContain('running 20/20')
})
