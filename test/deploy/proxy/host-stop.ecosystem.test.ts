// A busy host stops behind a real Caddy. The kernel resets the connections that wait when a port closes.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { caddyfileOf } from '../../../deploy/proxy/caddyfile.ts'
import { eventually } from '../../support/eventually.ts'
import { hasTools, startTool, type Tool } from '../../support/tool.ts'
import { freePort, Site } from '../site.ts'
import { Host, useStudio } from '../studio.ts'
import { command } from '../support.ts'

const ADDRESSES = { alpha: '127.0.0.2', beta: '127.0.0.3' }
const STAY_BUSY = 'setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20))'
/** Visitors ask for the path of the health check too. */
const PATH = '/page'

describe.skipIf(process.platform !== 'linux' || !hasTools('caddy'))('a host that stops behind Caddy', () => {
  const studio = useStudio()
  const startHost = async (name: keyof typeof ADDRESSES): Promise<Host> =>
    await new Host(studio, name, ['--tag', 'web'], { env: { HOST: ADDRESSES[name] } }).start()

  async function startCaddy(url: string, { port }: Site): Promise<Tool> {
    const upstreams = Object.entries(ADDRESSES).map(([name, address]) => ({ host: { name, id: name }, address, port }))
    const health = { path: PATH }
    const sites = caddyfileOf([{ domain: url, deployment: 'site', health, upstreams, directives: 'bind 127.0.0.1' }])
    const file = join(studio.folder, 'Caddyfile')
    writeFileSync(file, `{\nadmin off\n}\n${sites}`)
    const env = [`XDG_DATA_HOME=${studio.folder}`, `XDG_CONFIG_HOME=${studio.folder}`]
    const caddy = startTool('env', ...env, 'caddy', 'run', '--config', file)
    await caddy.waitFor(/serving initial configuration/)
    return caddy
  }

  test('fails the health check first, and loses no request although its event loop is never idle', async () => {
    const site = new Site(studio.folder, await freePort())
    const arrivals = join(studio.folder, 'arrivals')
    const record = `req.method === 'POST' && fs.appendFileSync(${JSON.stringify(arrivals)}, req.headers.id + '\\n')`
    const source = site.write('one', {
      top: STAY_BUSY,
      routes: `page: ({ req }) => { ${record}; return process.env.HOST }`,
      listen: 'server.listen(process.env.PORT, process.env.HOST)',
    })
    await using alpha = await startHost('alpha')
    await using _beta = await startHost('beta')
    const flags = ['--port', String(site.port), '--domain', 'shop.localhost', '--drain', '30s']
    await command(0, 'deploy', source, '--on', 'tag=web', ...flags, '--health', PATH)
    const url = `http://127.0.0.1:${await freePort()}`
    await using caddy = await startCaddy(url, site)

    const answers = new Set<string>()
    const requests: Promise<unknown>[] = []
    async function post(id: number): Promise<void> {
      const response = await fetch(url + PATH, { method: 'POST', headers: { id: String(id) }, body: 'a body' })
      answers.add(`${response.status} ${await response.text()}`)
    }
    {
      using _load = setInterval(() => requests.push(post(requests.length)), 16)
      await eventually('both hosts answer', () => answers.size >= 2 && requests.length > 50, 20_000)
      await alpha.stop()
    }
    await Promise.all(requests)

    expect([...answers].toSorted()).toEqual([`200 ${ADDRESSES.alpha}`, `200 ${ADDRESSES.beta}`])
    const arrived = readFileSync(arrivals, 'utf8').trim().split('\n').map(Number)
    expect(arrived.toSorted((a, b) => a - b)).toEqual([...requests.keys()])
    await caddy.waitFor(new RegExp(`"status_code":503.*${ADDRESSES.alpha}`))
  })
})
