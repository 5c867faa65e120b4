// Trials on hosts of release 0.3.0, which the command watches for them. Both builds are compiled packages.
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

describe('a host of 0.3.0', () => {
  test('keeps a release that fails its trial there until a rollback, and no other host gets it', async () => {
    await hosts.up({ alpha: older, beta: current })
    await hosts.deploy('one', ...EVERYWHERE)
    expect(await hosts.failTrialOn('alpha')).toContain('the new version stays on alpha')
    const [alpha, beta] = await hosts.laptop.deployments()
    expect(alpha!.version).not.toBe(beta!.version)
    await hosts.laptop.greenroom('deploy', 'till', '--rollback')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('beta')).toEqual(['one'])
  })

  test('is reverted with --revert, and so is each host before it', async () => {
    await hosts.up({ alpha: current, beta: older })
    await hosts.failTrialOn('beta', ...EVERYWHERE, '--revert')
    expect(await hosts.laptop.deployments()).toEqual([])

    await hosts.deploy('one', ...EVERYWHERE)
    await hosts.failTrialOn('beta', '--revert')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('alpha')).toEqual(['bad', 'one', 'bad', 'one'])
    expect(await hosts.laptop.deployments()).toMatchObject([{ behind: false }, { behind: false }])
  })

  test('does not make later deploys forget --revert', async () => {
    await hosts.up({ alpha: older, beta: current })
    await hosts.deploy('one', ...EVERYWHERE, '--revert')
    for (let round = 0; round < 2; round++) {
      expect(await hosts.failTrialOn('alpha')).toContain('return to the last good release')
      await hosts.untilRunning({ alpha: 'one', beta: 'one' })
    }
  })
})
