// The state of a domain on a host that requires grants. It needs no Caddy.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { RowWithDomains } from '../../../cli/deploy/with-domains.ts'
import { joinMesh } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort, Site } from '../site.ts'
import { useStudio } from '../studio.ts'
import { command, startCommand } from '../support.ts'

const studio = useStudio()

async function deployedDomains(): Promise<RowWithDomains['domains']> {
  const site = new Site(studio.folder, await freePort())
  const flags = ['--on', 'alpha', '--port', String(site.port), '--domain', 'shop.localhost', '--json']
  const { stdout } = await command(0, 'deploy', site.write('one'), ...flags)
  return (JSON.parse(stdout) as RowWithDomains[])[0]!.domains
}

test('a proxy reports to a host that requires grants', async () => {
  await studio.laptop.leave()
  studio.laptop = await joinMesh({ mesh: 'studio', name: 'alpha', profile: 'lan', allowCode: true, grants: 'required' })
  const caddyfile = join(studio.folder, 'Caddyfile')
  writeFileSync(caddyfile, '{\n\tadmin off\n}\n')
  const proxy = startCommand(
    'proxy',
    '--follow',
    '--caddyfile',
    caddyfile,
    '--admin',
    `unix/${studio.folder}/admin.sock`,
  )
  await eventually('it warns', () => proxy.stderr.length > 0)
  const domains = await deployedDomains()
  proxy.interrupt()
  await proxy.waitForExit()
  expect(domains).toMatchObject([{ served: false, code: 'ADMIN_OFF' }])
})
