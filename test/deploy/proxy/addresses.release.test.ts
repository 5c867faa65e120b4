// Which address `greenroom proxy` chooses for hosts on real networks.
import { expect, test } from 'vitest'
import type { Site as ProxiedSite } from '../../../deploy/proxy/sites.ts'
import { startMachines } from '../../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../../hosts/support/network.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { startProgram } from '../../support/program.ts'
import { Site } from '../site.ts'

const SHARED = '10.0.2.15'
const UNROUTED = '10.0.3.15'

test.skipIf(whyNoNetwork() !== undefined)(
  'each host is dialled at an address that leads to it, whatever it announces first',
  { timeout: INSTALL_MS },
  async () => {
    using machines = startMachines(4)
    const [own, cloud, natted, named] = machines.hosts as [Host, Host, Host, Host]
    const greenroom = async (line: string): Promise<string> => await machines.greenroom(own, ...line.split(' '))
    const up = async (host: Host, flags: string): Promise<void> => {
      const join = host === own ? [] : ['--join', await greenroom('invite')]
      const args = ['up', '--allow-code', '--tag', 'web', ...join, ...flags.split(' ')]
      const options = { args, command: host.command, env: machines.env(host), cwd: machines.directory }
      const root = await startProgram(new URL('../../../cli/index.ts', import.meta.url), options)
      await root.waitForLine(ROOT_IS_UP, 60_000)
    }
    for (const host of machines.hosts) machines.network.addInterface(host, 'nat0', SHARED)
    machines.network.name(own, 'cloud.example', [cloud.address])
    await up(own, `--name own --announce 203.0.113.7:4001 ${own.address}:4001`)
    await up(cloud, '--name cloud --announce cloud.example:4001')
    await up(natted, `--name natted --announce ${SHARED}:4001 ${UNROUTED}:4001 ${natted.address}:4001`)
    await up(named, '--name named --proxy-address named.internal')
    const source = new Site(machines.directory, 3000).write('one')
    const flags = '--on tag=web --trial 0 --port 3000 --domain shop.localhost'
    await machines.greenroom(own, 'deploy', source, ...flags.split(' '))

    const [site] = JSON.parse(await greenroom('proxy --json')) as ProxiedSite[]
    expect(Object.fromEntries(site!.upstreams.map(({ host, address }) => [host.name, address]))).toEqual({
      own: own.address,
      cloud: cloud.address,
      natted: natted.address,
      named: 'named.internal',
    })
  },
)
