// Hosts that change between release 0.3.0 and this build. Both builds are compiled packages.
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { asPackage, type Build } from './support/builds.ts'
import { EVERYWHERE, MixedHosts } from './support/mixed-hosts.ts'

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

describe('a host that changes its build', () => {
  test('keeps its deployment after an upgrade, and reverts to the release that 0.3.0 deployed', async () => {
    await hosts.up({ gamma: older, beta: older })
    const olderLaptop = await hosts.joinOlderLaptop()
    await olderLaptop.greenroom('deploy', hosts.write('one'), '--on', 'beta', 'gamma')
    await hosts.stop('beta')
    await hosts.up({ beta: current })
    await hosts.untilRunning({ beta: 'one', gamma: 'one' })
    await hosts.failTrialOn('beta', '--revert')
    await hosts.expectSteady({ beta: 'one', gamma: 'one' })
    expect(hosts.starts('gamma')).toEqual(['one'])
  })

  test('catches up with a deploy or an undeploy that it missed during its upgrade, and starts no old code', async () => {
    await hosts.up({ alpha: current, beta: older, gamma: older })
    const olderLaptop = await hosts.joinOlderLaptop()
    await olderLaptop.greenroom('deploy', hosts.write('one'), '--on', 'alpha', 'beta', 'gamma')
    for (const name of ['beta', 'gamma']) await hosts.stop(name)
    expect(await hosts.laptop.failureOf('deploy', hosts.write('two'), '--trial', '0')).toContain('beta is away')
    await hosts.up({ beta: current })
    await hosts.untilRunning({ alpha: 'two', beta: 'two' })
    expect(hosts.starts('beta')).toEqual(['one', 'two'])

    expect(await hosts.laptop.failureOf('undeploy', 'till')).toContain('gamma is away')
    await hosts.up({ gamma: current })
    await hosts.expectSteady({})
    expect(hosts.starts('gamma')).toEqual(['one'])
  })

  test('runs and rolls back a record with a plan after a downgrade, and the next upgrade does not undo that', async () => {
    await hosts.up({ alpha: current, beta: current })
    const olderLaptop = await hosts.joinOlderLaptop()
    for (const edition of ['one', 'two', 'three']) await hosts.deploy(edition, ...EVERYWHERE, '--keep', 'all')
    await hosts.stop('beta')
    await hosts.up({ beta: older })
    await hosts.untilRunning({ alpha: 'three', beta: 'three' })
    await olderLaptop.greenroom('deploy', 'till', '--rollback')
    await hosts.untilRunning({ alpha: 'two', beta: 'two' })
    await hosts.stop('beta')
    await hosts.up({ beta: current })
    await hosts.expectSteady({ alpha: 'two', beta: 'two' })
  })
})
