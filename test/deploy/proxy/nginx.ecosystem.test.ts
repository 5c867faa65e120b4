// The manual's nginx block, in front of two hosts.
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { execute } from '../../support/installed.ts'
import { nginxExample, startNginx } from '../../support/nginx.ts'
import { hasTools } from '../../support/tool.ts'
import { expectDropsToHarmNobody, ProxiedHosts, WEBSOCKET } from './proxied-hosts.ts'

const CERTIFY = 'req -x509 -newkey ed25519 -nodes -keyout site.key -out site.crt -subj /CN=site'

describe.skipIf(whyNoNetwork() !== undefined || !hasTools('nginx', 'openssl'))('nginx', () => {
  let hosts: ProxiedHosts
  beforeEach(async () => {
    hosts = new ProxiedHosts()
    const { directory } = hosts.machines
    await hosts.serve('alpha', 'beta')
    await execute('openssl', CERTIFY.split(' '), directory)
    const block = nginxExample('reference/domains.md')
      .replaceAll('10.0.0.1', hosts.alpha.address)
      .replaceAll('10.0.0.2', hosts.beta.address)
      .replaceAll('/etc/ssl/', join(directory, '/'))
    hosts.use(await startNginx(directory, hosts.proxy.command, block))
  })
  afterEach(async () => await hosts.disposeAsync())

  test.each(['refuses', 'drops packets'])(
    'sends each bad request once, and moves uploads, streams and WebSockets off a host that %s',
    async (how) => {
      await expectDropsToHarmNobody(hosts)
      const isOnAlpha = (await hosts.answers({})).includes('200 alpha 0')
      const [lost, other] = isOnAlpha ? (['alpha', 'beta'] as const) : (['beta', 'alpha'] as const)
      if (how === 'refuses') hosts.machines.network.killProcesses(hosts[lost])
      else hosts.machines.network.split([hosts[lost]], [hosts.proxy])
      const answers = await hosts.visit({ bytes: 3e6 }, { path: '/events' }, WEBSOCKET, { path: '/drop/moved' })
      const expected = [`200 ${other} 3000000`, '200 first', `101 ${other}`, '502 Bad Gateway']
      expect(answers.map(({ text }) => text)).toEqual(expected)
      expect(hosts.arrivals('/drop/moved')).toHaveLength(1)

      hosts.machines.network.killProcesses(hosts[other])
      expect(await hosts.answers({})).toEqual(['502 Bad Gateway'])
    },
  )
})
