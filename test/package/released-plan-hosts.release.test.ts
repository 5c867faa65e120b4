// Hosts of release 0.3.0, which knows neither catching up nor --keep. Both builds are compiled packages.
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

describe('a host of 0.3.0', () => {
  test('changes only by commands under --keep all', async () => {
    await hosts.up({ alpha: current, beta: older })
    expect(await hosts.deploy('one', ...EVERYWHERE, '--keep', 'all')).toContain('beta follows commands, but not --keep')
    await hosts.stop('beta')
    await hosts.deploy('two')
    await hosts.up({ beta: older, gamma: older, delta: current })
    await hosts.expectSteady({ alpha: 'two', beta: 'one', delta: 'two' })

    await hosts.deploy('three', ...EVERYWHERE)
    await hosts.untilRunning({ alpha: 'three', beta: 'three', gamma: 'three', delta: 'three' })

    await hosts.stop('beta')
    await hosts.laptop.greenroom('undeploy', 'till')
    await hosts.up({ beta: older })
    await hosts.expectSteady({ beta: 'three' })
    expect(await hosts.laptop.deployments()).toMatchObject([{ behind: true }])
    await hosts.laptop.greenroom('undeploy', 'till')
    expect(await hosts.laptop.deployments()).toEqual([])
  })

  test('counts for --keep N and is replaced when it is lost, but replaces no other', async () => {
    await hosts.up({ alpha: current, beta: older, delta: older, gamma: current })
    expect(await hosts.deploy('one', ...EVERYWHERE, '--keep', '2')).toContain('delta follows commands, but not --keep')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' }, 2 * TAKEOVER_MS)
    await hosts.stop('beta')
    await hosts.untilRunning({ alpha: 'one', gamma: 'one' })
    await hosts.up({ beta: older })
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('delta')).toEqual([])
  })

  test('that lacks the release of a rollback returns to its own earlier one, and without any no host changes', async () => {
    await hosts.up({ alpha: current, beta: older, gamma: older })
    await hosts.deploy('one', '--on', 'alpha', 'beta')
    await hosts.deploy('two', '--on', 'alpha')
    await hosts.deploy('three', ...EVERYWHERE)
    expect(await hosts.laptop.failureOf('deploy', 'till', '--rollback')).toContain('greenroom undeploy till --on gamma')
    await hosts.expectSteady({ alpha: 'three', beta: 'three', gamma: 'three' })
    await hosts.laptop.greenroom('undeploy', 'till', '--on', 'gamma')
    for (let round = 0; round < 2; round++) {
      expect(await hosts.laptop.warningsOf('deploy', 'till', '--rollback')).toContain('beta lacks the previous version')
      await hosts.untilRunning({ alpha: 'two', beta: 'one' })
      expect(await hosts.laptop.deployments()).toMatchObject([{ behind: false }, { behind: true }])
    }
  })
})
