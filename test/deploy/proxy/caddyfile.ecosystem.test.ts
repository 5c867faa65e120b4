// The Caddyfile of `greenroom proxy` in front of two hosts, with the first `caddy` on the PATH.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { caddyfileOf } from '../../../deploy/proxy/caddyfile.ts'
import type { Site } from '../../../deploy/proxy/sites.ts'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { execute } from '../../support/installed.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { hasTools, startTool, type Tool } from '../../support/tool.ts'
import type { Visit } from './fixtures/visitor.ts'
import { expectDropsToHarmNobody, type HostName, ProxiedHosts, times, WEBSOCKET } from './proxied-hosts.ts'

const BOTH = ['alpha', 'beta'] as const
const HEALTH = { path: '/healthz', origin: 'https://shop.localhost' }

describe.skipIf(whyNoNetwork() !== undefined || !hasTools('caddy'))('Caddy', () => {
  let hosts: ProxiedHosts
  beforeEach(async () => {
    hosts = new ProxiedHosts()
    await hosts.serve(...BOTH)
  })
  afterEach(async () => await hosts.disposeAsync())

  /** Resolves when Caddy serves, and has seen the `sick` hosts fail their check. */
  async function startCaddy(health: Site['health'], sick: readonly HostName[], directives = ''): Promise<Tool> {
    const { directory } = hosts.machines
    const upstreams = BOTH.map((name) => ({ host: { name, id: name }, address: hosts[name].address, port: 3000 }))
    const sites = caddyfileOf([{ domain: 'shop.localhost', deployment: 'shop', health, upstreams, directives }])
    const file = join(directory, 'Caddyfile')
    writeFileSync(file, `{\ndebug\nskip_install_trust\n}\n${sites}`)
    for (const name of sick) writeFileSync(join(directory, `${name}.sick`), '')
    const env = ['env', `XDG_DATA_HOME=${directory}`, `XDG_CONFIG_HOME=${directory}`]
    const caddy = hosts.use(startTool(...hosts.proxy.command, ...env, 'caddy', 'run', '--config', file))
    await caddy.waitFor(/certificate obtained/)
    for (const name of sick) await caddy.waitFor(new RegExp(`out of tolerances.*${hosts[name].address}`))
    await pollSlowly('Caddy answers', async () => /^\d/.test((await hosts.answers({}))[0]!), 30_000)
    return caddy
  }

  async function reloadCaddy(): Promise<void> {
    const [command, ...args] = [...hosts.proxy.command, 'caddy', 'reload', '--force', '--config', 'Caddyfile']
    await execute(command, args, hosts.machines.directory)
  }

  async function headersOfVisitorAt(name: HostName): Promise<{ cookie: string }> {
    const { cookie } = (await hosts.visit(...times(30, {}))).find(({ text }) => text.includes(name))!
    return { cookie: `a=1; ${cookie}; b=2` }
  }

  describe.each([
    ['without a health check', undefined, []],
    ['with healthy hosts', HEALTH, []],
    ['while all hosts fail their check', HEALTH, BOTH],
  ] as const)('%s', (_title, health, sick) => {
    test('passes on uploads, streams and WebSockets, sends each bad request once, and bars no host', async () => {
      await startCaddy(health, sick)
      const answers = await hosts.visit({ bytes: 10 }, { bytes: 3e6 }, { path: '/events' }, WEBSOCKET, {
        path: '/busy',
      })
      const texts = answers.map(({ text }) => text.replace(/alpha|beta/, 'host'))
      expect(texts).toEqual(['200 host 10', '200 host 3000000', '200 first', '101 host', '503 host'])
      expect(hosts.arrivals('/busy')).toHaveLength(1)
      await expectDropsToHarmNobody(hosts)
      expect(await hosts.answers({ path: '/drop/last' })).toEqual([sick.length === 0 ? '502' : '503'])
      await hosts.visit({ path: '/reset' })
      expect(hosts.arrivals('/reset')).toHaveLength(1)
    })

    test.each(['refuses', 'drops packets'])('moves all new requests off a host that %s', async (how) => {
      await startCaddy(health, sick)
      const headers = await headersOfVisitorAt('alpha')
      if (how === 'refuses') hosts.machines.network.killProcesses(hosts.alpha)
      else hosts.machines.network.split([hosts.alpha], [hosts.proxy])
      const answers = await hosts.visit(...times<Visit>(4, { headers }, { headers, bytes: 500_000 }, WEBSOCKET))
      expect(answers.map(({ text }) => text)).toEqual(times(4, '200 beta 0', '200 beta 500000', '101 beta'))
      expect(await hosts.visit({ headers: { cookie: answers[0]!.cookie! } })).toEqual([{ text: '200 beta 0' }])
    })

    test('holds a request until a host listens again', async () => {
      const caddy = await startCaddy(health, sick)
      for (const name of BOTH) hosts.machines.network.killProcesses(hosts[name])
      const answers = hosts.answers({ path: '/held', bytes: 10 })
      await caddy.waitFor(/\/held.*connection refused/)
      await hosts.serve('beta')
      expect(await answers).toEqual(['200 beta 10'])
    })

    test('fails a request at a reload if all hosts refuse it, and never sends it', async () => {
      const caddy = await startCaddy(health, sick)
      for (const name of BOTH) hosts.machines.network.killProcesses(hosts[name])
      const answers = hosts.answers({ path: '/held', bytes: 10 })
      await caddy.waitFor(/\/held.*connection refused/)
      await reloadCaddy()
      expect(await answers).toEqual([expect.stringMatching(/^50[23]$/)])
      await hosts.serve('beta')
      expect(await hosts.answers({})).toEqual(['200 beta 0'])
      expect(hosts.arrivals('/held')).toEqual([])
    })
  })

  test('moves the requests that wait for a lost host at a reload, and sends each once', async () => {
    const caddy = await startCaddy(undefined, [])
    const headers = await headersOfVisitorAt('alpha')
    hosts.machines.network.split([hosts.alpha], [hosts.proxy])
    const visits = times<Visit>(10, { headers }, { headers, bytes: 10 }, { headers, bytes: 500_000 }).map(
      (visit, index) => ({ ...visit, path: `/moved/${index}` }),
    )
    const answers = hosts.answers(...visits)
    await caddy.waitFor(/\/moved.*i\/o timeout/)
    await reloadCaddy()
    expect(await answers).toEqual(['200 beta 0', '200 beta 10', '200 beta 500000'])
    expect(hosts.arrivals('/moved')).toEqual(visits.map(({ path }) => path).toSorted())
  })

  test("shows a site's own error page if it has no health check", async () => {
    const caddy = await startCaddy(undefined, [], 'handle_errors {\nrespond sorry 500\n}')
    for (const name of BOTH) hosts.machines.network.killProcesses(hosts[name])
    const answers = hosts.answers({ path: '/held' })
    await caddy.waitFor(/\/held.*connection refused/)
    await reloadCaddy()
    expect(await answers).toEqual(['500 sorry'])
  })

  test('avoids the one unhealthy host of a site that checks Host, until the other is lost', async () => {
    await startCaddy(HEALTH, ['alpha'])
    expect(await hosts.answers(...times(30, {}))).toEqual(['200 beta 0'])
    hosts.machines.network.split([hosts.beta], [hosts.proxy])
    expect(await hosts.answers(...times(4, { bytes: 10 }))).toEqual(['200 alpha 10'])
  })

  test.each([
    ['while all hosts fail their check', HEALTH, BOTH, '503'],
    ['without a health check', undefined, [], '200'],
  ] as const)("lets no request past a site's own directives %s", async (_title, health, sick, ofRewritten) => {
    const directives = [
      'forward_auth /own/private 127.0.0.1:9 {\nuri /\n}',
      'error /own/closed 503',
      'rewrite /own/old /new',
      'respond /own/text mine',
    ]
    await startCaddy(health, sick, directives.join('\n'))
    const answers = await hosts.visit(...['private', 'closed', 'old', 'text'].map((name) => ({ path: `/own/${name}` })))
    expect(answers.map(({ text }) => text.replace(/ (alpha|beta) 0/, ''))).toEqual([
      '502',
      '503',
      ofRewritten,
      '200 mine',
    ])
    expect(hosts.arrivals('/own')).toEqual([])
  })
})
