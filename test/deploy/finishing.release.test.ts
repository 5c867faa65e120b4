// What an instance gets to finish when it is replaced.
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { request } from 'node:http'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, describe, expect, test } from 'vitest'
import { SCRIPT_GRACE_MS } from '../../deploy/waits.ts'
import { service } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { isAlive } from '../support/process-watcher.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { startSlowLink } from '../support/slow-link.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

test('a worker has its --drain after SIGTERM: in a rollout, a restart, a stop of its host and an undeploy', async () => {
  const scale = 0.1
  setWaitScale(scale)
  await using alpha = await new Host(studio, 'alpha', []).start()
  const done = join(studio.folder, 'done')
  const finish = `() => (fs.appendFileSync('${done}', 'x'), process.exit())`
  const listen = `setInterval(() => {}, 1000); process.on('SIGTERM', () => setTimeout(${finish}, ${2 * scale * SCRIPT_GRACE_MS}))`
  await deploy(0, site.write('one', { listen }), '--on', 'alpha', '--drain', '1m')
  await deploy(0, site.write('two', { listen }))
  await command(0, 'restart', 'site')
  await alpha.stop()
  await alpha.start()
  await eventually('it runs', async () => (await rows())[0]!.state === 'running', 30_000)
  await command(0, 'undeploy', 'site')
  expect(readFileSync(done, 'utf8')).toBe('xxxx')
})

const STREAMS = `
  events: (response) => new Promise((end) => {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write('hello ')
    process.on('SIGTERM', () => (end('goodbye'), server.close(), setTimeout(process.exit, 300)))
  })`

test.each(['HTTP/1', 'HTTP/2'])('an event stream over %s holds up no drain, and gets its goodbye', async (protocol) => {
  await hostHere(studio)
  const listen = `require('${protocol === 'HTTP/2' ? 'http2' : 'http'}').createServer(answer).listen(process.env.PORT)`
  await deploy(0, site.write('one', { routes: STREAMS, listen }), ...site.flags, '--drain', '1h')
  const session = protocol === 'HTTP/2' ? connectHttp2(`http://127.0.0.1:${site.port}`) : undefined
  const stream = session?.request({ ':path': '/events' }) ?? (await site.open('/events'))
  await once(stream, 'readable')
  const heard = text(stream)
  expect(await deploy(0, site.write('two', { listen }))).not.toContain('in flight')
  expect(await heard).toBe('hello goodbye')
  session?.destroy()
})

test('an event stream that the SIGTERM handler leaves open is closed long before the end of --drain', async () => {
  await hostHere(studio)
  const routes =
    "events: (response) => new Promise(() => response.setHeader('content-type', 'text/event-stream').flushHeaders())"
  const top = "process.on('SIGTERM', () => server.close())"
  await deploy(0, site.write('one', { routes, top }), ...site.flags, '--drain', '1h')
  const heard = text(await site.open('/events')).catch(String)
  expect(await deploy(0, site.write('two'))).not.toContain('killed')
  expect(await heard).toContain('aborted')
})

test('the streamed answer to a POST is waited for', async () => {
  await hostHere(studio)
  const routes = `chat: async (response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('the ')
    while (!fs.existsSync('${join(studio.folder, 'flag')}')) await delay(20)
    return 'end'
  }`
  await deploy(0, site.write('one', { routes }), ...site.flags, '--drain', '1m')
  const [answer] = await once(
    request({ port: site.port, path: '/chat', method: 'POST', agent: false }).end(),
    'response',
  )
  const idle = await site.openIdle()
  const deploying = deploy(0, site.write('two'))
  await once(idle, 'close')
  site.put('../flag', '')
  expect(await text(answer)).toBe('the end')
  await deploying
})

test('HTTP/2 requests that are on their way when the first GOAWAY is sent are answered', async () => {
  // The instance must wait for two round trips, also on a busy machine.
  setWaitScale(1)
  await hostHere(studio)
  const listen = "require('http2').createServer(answer).listen(process.env.PORT)"
  await deploy(0, site.write('one', { listen }), ...site.flags)
  using far = await startSlowLink({ roundTripMs: 100 }, () => ({ host: '127.0.0.1', port: site.port }))
  const lastStreams: number[] = []
  const answers: Promise<string>[] = []
  const first = connectHttp2(`http://127.0.0.1:${far.port}`)
  first.on('goaway', (_code, lastStream) => lastStreams.push(lastStream))
  let session: ClientHttp2Session = first
  const timer = setInterval(() => {
    if (session.closed) session = connectHttp2(`http://127.0.0.1:${far.port}`)
    const asked = session
    const answer = text(asked.request({ ':path': '/' })).catch(String)
    // Node sends a request at the end of this turn. If it reads a GOAWAY before that, it refuses the request itself.
    setImmediate(() => {
      if (!asked.closed) answers.push(answer)
    })
  }, 10)
  await deploy(0, site.write('two', { listen })).finally(() => clearInterval(timer))
  expect(new Set(await Promise.all(answers))).toEqual(new Set(['one', 'two']))
  expect(lastStreams[0]).toBe(2 ** 31 - 1)
  session.destroy()
})

describe('--memory', () => {
  const LEAKS = { buffers: 'Buffer.alloc(2 ** 20, 1)', 'the heap': 'new Array(2 ** 17).fill(0.5)' }
  const leaking = (leak: string, top = ''): string =>
    site.write('one', {
      top: `const kept = []; ${top}`,
      routes: `leak: () => { while (process.memoryUsage.rss() < 240 * 2 ** 20) kept.push(${leak}); return process.pid }, slow: () => delay(300, 'one')`,
    })

  test.each([
    { leak: 'buffers', flags: [] },
    { leak: 'the heap', flags: [] },
    { leak: 'buffers', flags: ['--stop-first'] },
  ] as const)('replaces an instance that leaks $leak, with $flags, and loses no request', async ({ leak, flags }) => {
    await hostHere(studio)
    await deploy(0, leaking(LEAKS[leak]), ...site.flags, '--memory', '180M', ...flags)
    const answers = await site.underLoad(async () => {
      const pid = Number(await site.get('/leak'))
      await eventually('it has ended', () => !isAlive(pid), 30_000)
    }, '/slow')
    expect(answers).toEqual(['one'])
    await eventually('its successor runs', async () => (await rows())[0]!.state === 'running')
    expect(await rows()).toMatchObject([{ restarts: 1, problem: expect.stringContaining('--memory allows 180 MiB') }])
  })

  test('leaves the instance serving if its successor does not start', async () => {
    await hostHere(studio)
    const [outage, tried] = [join(studio.folder, 'outage'), join(studio.folder, 'tried')]
    const top = `if (fs.existsSync('${outage}')) { fs.writeFileSync('${tried}', ''); process.exit(3) }`
    await deploy(0, leaking(LEAKS.buffers, top), ...site.flags, '--memory', '180M')
    site.put('../outage', '')
    const pid = await site.get('/leak')
    await eventually(
      'a successor has failed',
      async () => existsSync(tried) && (await rows())[0]!.problem?.includes('code 3'),
      30_000,
    )
    expect(await site.get('/pid')).toBe(pid)
    await command(0, 'undeploy', 'site')
    expect(isAlive(Number(pid))).toBe(false)
  })

  test('does not count garbage', async () => {
    await hostHere(studio)
    const routes = `litter: () => { const all = []; while (process.memoryUsage.rss() < 240 * 2 ** 20) all.push(${LEAKS['the heap']}); return process.pid }, rss: () => process.memoryUsage.rss()`
    await deploy(0, site.write('one', { routes }), ...site.flags, '--memory', '180M')
    const pid = await site.get('/litter')
    await eventually('it is freed', async () => Number(await site.get('/rss')) < 180 * 2 ** 20)
    expect([await site.get('/pid'), (await rows())[0]!.problem]).toEqual([pid, null])
  })

  test('replaces a deployed file, and loses no call', async () => {
    await hostHere(studio)
    const top = `note(process.pid); const kept = []; process.on('SIGUSR2', () => { while (process.memoryUsage.rss() < 400 * 2 ** 20) kept.push(${LEAKS.buffers}) })`
    await deploy(0, studio.project.write('one', { top }), '--on', 'alpha', '--group', 'shops', '--memory', '300M')
    const pid = Number(studio.project.notes()[0])
    const answers = new Set<string>()
    const calling = (async () => {
      while (isAlive(pid)) answers.add(await service('shops').run(price, 200).catch(String))
    })()
    process.kill(pid, 'SIGUSR2')
    await calling
    expect([...answers]).toEqual(['one'])
    expect(await rows()).toMatchObject([{ state: 'running', restarts: 1 }])
  })
})
