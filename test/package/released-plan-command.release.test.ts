// The command of release 0.3.0, on hosts that catch up with each other. Both builds are compiled packages.
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { asPackage, type Build } from './support/builds.ts'
import { EVERYWHERE, MixedHosts, TAKEOVER_MS } from './support/mixed-hosts.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
vi.setConfig({ testTimeout: INSTALL_MS })

let current: Build
let older: Build
let hosts: MixedHosts

beforeAll(async () => {
  older = await asPackage('0.3.0')
  current = await asPackage()
}, INSTALL_MS)
beforeEach(() => {
  hosts = new MixedHosts(runtime.path, current, older)
})
afterEach(async () => await hosts[Symbol.asyncDispose]())

describe('the command of 0.3.0', () => {
  test.each([[[]], [['--keep', 'all']]])('makes changes that no host undoes, after a deploy with %j', async (flags) => {
    await hosts.up({ alpha: current, beta: current })
    const olderLaptop = await hosts.joinOlderLaptop()
    await hosts.deploy('one', ...EVERYWHERE, ...flags)
    await hosts.deploy('two')
    const rows = (await hosts.laptop.deployments()).map(({ host, version }) => ({ host, version }))
    expect(await olderLaptop.deployments()).toMatchObject(
      rows.map((row) => ({ ...row, state: 'running', behind: false })),
    )

    await olderLaptop.greenroom('deploy', 'till', '--rollback')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    await olderLaptop.greenroom('deploy', hosts.write('three'))
    await hosts.expectSteady({ alpha: 'three', beta: 'three' })
    await olderLaptop.greenroom('deploy', hosts.write('four'), '--on', 'beta')
    await hosts.expectSteady({ alpha: 'three', beta: 'four' })
    await olderLaptop.greenroom('undeploy', 'till', '--on', 'beta')
    await hosts.expectSteady({ alpha: 'three' })
    await olderLaptop.greenroom('deploy', hosts.write('five'), '--on', 'beta')
    await hosts.expectSteady({ alpha: 'three', beta: 'five' })
    await olderLaptop.greenroom('undeploy', 'till')
    await hosts.expectSteady({})
    expect(await olderLaptop.deployments()).toEqual([])
    await olderLaptop.greenroom('deploy', hosts.write('six'), '--on', 'alpha')
    await hosts.expectSteady({ alpha: 'six' })
  })

  test('leaves a spare of --keep N alone, which does not bring an undeployed file back', async () => {
    await hosts.up({ alpha: current, beta: current })
    const olderLaptop = await hosts.joinOlderLaptop()
    await hosts.deploy('one', ...EVERYWHERE, '--keep', '1')
    expect(await olderLaptop.deployments()).toMatchObject([{ host: { name: 'alpha' }, state: 'running' }])
    await olderLaptop.greenroom('deploy', hosts.write('two'))
    await hosts.expectSteady({ alpha: 'two' })
    await olderLaptop.greenroom('undeploy', 'till')
    await hosts.expectSteady({}, TAKEOVER_MS)
    expect(hosts.starts('beta')).toEqual([])
  })

  test('rolls a release back for later hosts too', async () => {
    await hosts.up({ alpha: current })
    const olderLaptop = await hosts.joinOlderLaptop()
    await hosts.deploy('one', ...EVERYWHERE, '--keep', 'all')
    await hosts.deploy('two')
    await olderLaptop.greenroom('deploy', 'till', '--rollback')
    await hosts.up({ beta: current })
    await hosts.untilRunning({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('beta')).toEqual(['one'])
  })
})
