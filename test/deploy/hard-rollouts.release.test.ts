// Rollouts of servers that are unusual, sick or crashing.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, rows } from './support.ts'

const studio = useStudio()
let site: Site
/** A file that stands for a fault outside the server, and an expression that tells whether it is there. */
let outage: string
let hasOutage: string
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
  outage = join(studio.folder, 'outage')
  hasOutage = `fs.existsSync(${JSON.stringify(outage)})`
})
const up = async (): Promise<Host> => await new Host(studio, 'alpha', []).start()
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

test('a server that sets Connection: keep-alive itself, as proxies do, loses no request', async () => {
  await hostHere(studio)
  const top = `const ways = [
    (response) => response.setHeader('Connection', 'keep-alive'),
    (response) => response.writeHead(200, { connection: 'keep-alive' }),
    (response) => response.writeHead(200, 'OK', ['Connection', 'keep-alive']),
  ]
  // Only a connection that is kept alive comes again, and each of those gets another way.
  let next = 0
  const wayOf = (socket) => ways[socket.bytesWritten === 0 ? 0 : (socket.way ??= next++ % 3)]`
  const write = (edition: string): string =>
    site.write(edition, {
      top,
      routes: `page: (response) => (wayOf(response.socket)(response), delay(20, '${edition}'))`,
    })
  await deploy(0, write('one'), ...site.flags, '--drain', '3s')
  expect(await site.underLoad(() => deploy(0, write('two')), '/page')).toEqual(['one', 'two'])
})

test('a server that has closed and listens again finishes its earlier requests', async () => {
  await hostHere(studio)
  const routes = `again: (response) => {
    server.close().listen(process.env.PORT, () => response.flushHeaders())
    return delay(4000, 'whole')
  }`
  await deploy(0, site.write('one', { routes }), ...site.flags, '--drain', '1m')
  const long = text(await site.open('/again')).catch(String)
  expect(await site.underLoad(() => deploy(0, site.write('two')))).toEqual(['one', 'two'])
  expect(await long).toBe('whole')
})

test('a version that passes its health check and crashes at once gets no request', async () => {
  // The crash must come while the instance settles.
  setWaitScale(1)
  await hostHere(studio)
  await deploy(0, site.write('one'), ...site.flags, '--health', '/')
  const listen = 'server.listen(process.env.PORT, () => setTimeout(() => process.exit(3), 700))'
  expect(await site.underLoad(() => deploy(1, site.write('two', { listen })))).toEqual(['one'])
})

test('an instance that crashes while the others start fails the deploy, also if it is back by then', async () => {
  await hostHere(studio)
  const top = "process.on('SIGUSR2', () => process.exit(3))"
  const listen = `if (process.env.GREENROOM_INSTANCE_INDEX === '0') server.listen(process.env.PORT, () => fs.writeFileSync('pid', String(process.pid)))
    else setTimeout(() => server.listen(process.env.PORT), 2000), process.kill(Number(fs.readFileSync('pid')), 'SIGUSR2')`
  expect(await deploy(1, site.write('one', { top, listen }), ...site.flags, '--instances', '2')).toContain('code 3')
})

test('a version that has been unhealthy since its host started can be replaced', async () => {
  await using alpha = await up()
  const routes = `healthz: (response) => (response.statusCode = ${hasOutage} ? 503 : 200)`
  await deploy(0, site.write('one', { routes }), ...site.flags, '--health', '/healthz', '--start-timeout', '5s')
  await alpha.stop()
  writeFileSync(outage, '')
  await alpha.start()
  await deploy(0, site.write('two', { listen: 'setTimeout(() => server.listen(process.env.PORT), 1000)' }))
  expect(await site.get()).toBe('two')
})

test('a crash loop lets no client wait for ever, and ends with its cause', async () => {
  await hostHere(studio)
  await deploy(0, site.write('one', { top: `if (${hasOutage}) process.exit(3)` }), ...site.flags)
  writeFileSync(outage, '')
  process.kill(Number(await site.get('/pid')), 'SIGKILL')
  await pollSlowly('it restarts', async () => (await rows())[0]!.restarts > 0)
  let answer: string | undefined
  void site.get().catch((error: unknown) => {
    answer = String(error)
  })
  await eventually('the waiting client is let go', () => answer, 30_000)
  await expect(site.get()).rejects.toThrow('ECONNREFUSED')
  rmSync(outage)
  await pollSlowly('it runs', async () => (await rows())[0]!.state === 'running', 40_000)
  expect(await site.underLoad(() => deploy(0, site.write('two')))).toEqual(['one', 'two'])
})

test("an operator's drain of a deployed file finishes its requests", async () => {
  await hostHere(studio)
  const serve =
    "(await import('node:http')).createServer((_, r) => setTimeout(() => r.end('one'), 500)).listen(process.env.PORT)"
  await deploy(0, studio.project.write('one', { serve }), ...site.flags, '--main', 'serve')
  const answers = await site.underLoad(async () => {
    await command(0, 'drain', 'shop')
    await pollSlowly('it restarts', async () => (await rows())[0]!.restarts === 1, 20_000)
  })
  expect(answers).toEqual(['one'])
})

test('a version that crashes while the old one drains fails its trial, and is reverted', async () => {
  await hostHere(studio)
  const top = `process.on('SIGTERM', () => fetch('http://127.0.0.1:${site.port}/crash').catch(() => setTimeout(process.exit, 1000)))`
  await deploy(0, site.write('one', { top }), ...site.flags)
  const stderr = await deploy(1, site.write('two', { routes: 'crash: () => process.exit(3)' }))
  expect(stderr).toContain('failed its trial on alpha: its process exited with code 3')
  expect(await site.get()).toBe('one')
})

test('a shell script that uses further descriptors leaves its host alive, and shares its port', async () => {
  await using _alpha = await up()
  site.put('start.sh', 'echo starting >&3\nexec 3>&1 9>start.lock\nexec node server.js')
  site.script('sh start.sh')
  await deploy(0, site.write('one'), ...site.flags, '--discard', 'start.lock')
  expect(await site.underLoad(() => deploy(0, site.write('two')))).toEqual(['one', 'two'])
})
