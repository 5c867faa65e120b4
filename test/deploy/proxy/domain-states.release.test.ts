// The state of a domain among older and stricter hosts. It needs no Caddy.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { RowWithDomains } from '../../../cli/deploy/with-domains.ts'
import { joinMesh } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { releasedBuild } from '../../support/released.ts'
import { freePort, Site } from '../site.ts'
import { Host, hostHere, useStudio } from '../studio.ts'
import { command, startCommand } from '../support.ts'

const studio = useStudio()

async function deployedDomains(): Promise<RowWithDomains['domains']> {
  const site = new Site(studio.folder, await freePort())
  const flags = ['--on', 'alpha', '--port', String(site.port), '--domain', 'shop.localhost', '--json']
  const { stdout } = await command(0, 'deploy', site.write('one'), ...flags)
  return (JSON.parse(stdout) as RowWithDomains[])[0]!.domains
}

test('a deploy names a machine of 0.5.0, whose proxy cannot report', { timeout: INSTALL_MS }, async () => {
  await hostHere(studio)
  const old = { build: await releasedBuild('0.5.0'), env: {} }
  await using _edge = await new Host(studio, 'edge', [], old).start([])
  expect(await deployedDomains()).toMatchObject([
    { served: null, code: 'PROXY_TOO_OLD', problem: expect.stringContaining('edge') },
  ])
})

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
