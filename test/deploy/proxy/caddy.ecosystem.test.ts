// `greenroom proxy` with a real Caddy. It runs in a namespace of its own, and is reached through a Unix socket.
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { CaddyAdmin } from '../../../deploy/proxy/caddy-admin.ts'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import type { Machine } from '../../support/machine.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import type { Program } from '../../support/program.ts'
import { hasTools, startTool, type Tool } from '../../support/tool.ts'
import { freePort, Site } from '../site.ts'
import { Host, useStudio } from '../studio.ts'
import { command } from '../support.ts'

const AS_NOBODY =
  'ip link set lo up; echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start; exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@"'
const OWN_SITE = 'http://own.localhost {\n\trespond "mine"\n}\n'

describe.skipIf(whyNoNetwork() !== undefined || !hasTools('caddy'))('proxy --follow', () => {
  const studio = useStudio()
  let site: Site
  let folder: string
  let admin: CaddyAdmin
  beforeEach(async () => {
    site = new Site(studio.folder, await freePort())
    folder = mkdtempSync(join(tmpdir(), 'greenroom-caddy-'))
    chmodSync(folder, 0o777)
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    admin = new CaddyAdmin(`unix/${folder}/admin.sock`)
  })

  async function startCaddy(sites = ''): Promise<Tool> {
    writeFileSync(join(folder, 'Caddyfile'), `{\n\tadmin ${admin.address}\n}\n${sites}`)
    const caddy = [
      'env',
      `HOME=${folder}`,
      'XDG_DATA_HOME=',
      'XDG_CONFIG_HOME=',
      'caddy',
      'run',
      '--config',
      join(folder, 'Caddyfile'),
    ]
    const tool = startTool('unshare', '--net', 'sh', '-c', AS_NOBODY, 'sh', ...caddy)
    await tool.waitFor(/serving initial configuration/)
    return tool
  }

  async function follow(machine: Machine): Promise<Program> {
    const places = ['--file', join(folder, 'sites.caddy'), '--caddyfile', join(folder, 'Caddyfile')]
    return await machine.start('proxy', '--follow', '--admin', admin.address, ...places)
  }

  async function stop(follower: Program): Promise<void> {
    follower.kill('SIGTERM')
    expect((await follower.waitForExit()).code).toBe(143)
  }

  const config = async (): Promise<string> => JSON.stringify(await admin.config())
  const upstreams = async (): Promise<string[]> => [
    ...new Set(Array.from((await config()).matchAll(/"dial":"(.+?):/g), ([, ip]) => ip!)),
  ]
  const untilUpstreams = async (...ips: string[]): Promise<unknown> =>
    await pollSlowly(`Caddy has ${ips.join()}`, async () => (await upstreams()).join() === ips.join(), 60_000)
  const hostAt = (name: string, HOST: string): Host => new Host(studio, name, ['--tag', 'web'], { env: { HOST } })
  const deploy = async (...flags: string[]): Promise<unknown> => {
    const source = site.write('one', { listen: 'server.listen(process.env.PORT, process.env.HOST)' })
    return await command(0, 'deploy', source, '--on', 'tag=web', '--keep', 'all', '--port', String(site.port), ...flags)
  }

  test('follows hosts that come and go, and keeps the sites through restarts while they are away', async () => {
    await using stack = new AsyncDisposableStack()
    const caddy = stack.use(await startCaddy())
    const alpha = stack.use(await hostAt('alpha', '127.0.0.2').start())
    await deploy('--domain', 'Shop.localhost', '--health', '/healthz?at={time.now}')
    let follower = await follow(alpha.machine)
    await untilUpstreams('127.0.0.2')

    const beta = stack.use(await hostAt('beta', '127.0.0.3').start())
    await untilUpstreams('127.0.0.2', '127.0.0.3')
    await alpha.stop()
    await untilUpstreams('127.0.0.3')

    await beta.stop()
    await stop(follower)
    await caddy[Symbol.asyncDispose]()
    stack.use(await startCaddy())
    follower = await follow(alpha.machine)
    await untilUpstreams('127.0.0.3')

    await beta.start()
    await command(0, 'undeploy', 'site')
    await untilUpstreams()
    await stop(follower)
  })

  test("replaces neither a running configuration nor a file that is the user's", async () => {
    await using _caddy = await startCaddy(OWN_SITE)
    await using alpha = await hostAt('alpha', '127.0.0.2').start()
    await deploy('--domain', 'shop.localhost')
    const before = await config()
    expect((await (await follow(alpha.machine)).waitForExit(30_000)).code).toBe(1)
    writeFileSync(join(folder, 'sites.caddy'), OWN_SITE)
    expect((await (await follow(alpha.machine)).waitForExit(30_000)).code).toBe(1)
    expect([await config(), readFileSync(join(folder, 'sites.caddy'), 'utf8')]).toEqual([before, OWN_SITE])
  })

  test('adds to a Caddyfile that imports its file, and takes back what Caddy refuses', async () => {
    await using _caddy = await startCaddy(
      `${OWN_SITE}taken.localhost {\n\trespond "mine"\n}\nimport ${folder}/sites.caddy*\n`,
    )
    await using alpha = await hostAt('alpha', '127.0.0.2').start()
    const follower = await follow(alpha.machine)
    await eventually('it has written its file', () => existsSync(join(folder, 'sites.caddy')), 30_000)
    await deploy('--domain', 'shop.localhost')
    await untilUpstreams('127.0.0.2')
    expect(await config()).toContain('own.localhost')

    const before = await config()
    await deploy('--domain', 'shop.localhost,taken.localhost')
    await eventually('it warns', () => follower.stderr.some((line) => line.includes('taken.localhost')), 30_000)
    await stop(follower)
    expect(await config()).toBe(before)
    expect(readFileSync(join(folder, 'sites.caddy'), 'utf8')).not.toContain('taken.localhost')
  })
})
