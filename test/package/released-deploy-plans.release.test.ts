// Trials, catching up and --keep beside release 0.3.0, which knows none of them. Both builds are compiled packages.
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { asPackage, type Build } from './support/builds.ts'
import { MixedHosts } from './support/mixed-hosts.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
vi.setConfig({ testTimeout: INSTALL_MS })

const EVERYWHERE = ['--on', 'name=*']
/** Above the time after which a spare takes over. */
const TAKEOVER_MS = 14_000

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

/** Returns the warnings. */
async function deploy(edition: string, ...flags: string[]): Promise<string> {
  return await hosts.laptop.warningsOf('deploy', hosts.write(edition), '--trial', '0', ...flags)
}

/** Deploys the edition `bad`, which must fail its trial on that host. Returns stderr. */
async function failTrialOn(host: string, ...flags: string[]): Promise<string> {
  const file = hosts.write('bad', { crashesOn: host })
  const stderr = await hosts.laptop.failureOf('deploy', file, '--trial', '6s', ...flags)
  expect(stderr).toMatch(new RegExp(`failed its trial on ${host}: [^]*the till is jammed`))
  return stderr
}

describe('a host of 0.3.0', () => {
  test('changes only by commands under --keep all', async () => {
    await hosts.up({ alpha: current, beta: older })
    expect(await deploy('one', ...EVERYWHERE, '--keep', 'all')).toContain('beta follows commands, but not --keep')
    await hosts.stop('beta')
    await deploy('two')
    await hosts.up({ beta: older, gamma: older, delta: current })
    await hosts.expectSteady({ alpha: 'two', beta: 'one', delta: 'two' })

    await deploy('three', ...EVERYWHERE)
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
    expect(await deploy('one', ...EVERYWHERE, '--keep', '2')).toContain('delta follows commands, but not --keep')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' }, 2 * TAKEOVER_MS)
    await hosts.stop('beta')
    await hosts.untilRunning({ alpha: 'one', gamma: 'one' })
    await hosts.up({ beta: older })
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('delta')).toEqual([])
  })

  test('keeps a release that fails its trial there until a rollback, and no other host gets it', async () => {
    await hosts.up({ alpha: older, beta: current })
    await deploy('one', ...EVERYWHERE)
    expect(await failTrialOn('alpha')).toContain('the new version stays on alpha')
    const [alpha, beta] = await hosts.laptop.deployments()
    expect(alpha!.version).not.toBe(beta!.version)
    await hosts.laptop.greenroom('deploy', 'till', '--rollback')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('beta')).toEqual(['one'])
  })

  test('is reverted with --revert, and so is each host before it', async () => {
    await hosts.up({ alpha: current, beta: older })
    await failTrialOn('beta', ...EVERYWHERE, '--revert')
    expect(await hosts.laptop.deployments()).toEqual([])

    await deploy('one', ...EVERYWHERE)
    await failTrialOn('beta', '--revert')
    await hosts.expectSteady({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('alpha')).toEqual(['bad', 'one', 'bad', 'one'])
    expect(await hosts.laptop.deployments()).toMatchObject([{ behind: false }, { behind: false }])
  })

  test('does not make later deploys forget --revert', async () => {
    await hosts.up({ alpha: older, beta: current })
    await deploy('one', ...EVERYWHERE, '--revert')
    for (let round = 0; round < 2; round++) {
      expect(await failTrialOn('alpha')).toContain('return to the last good release')
      await hosts.untilRunning({ alpha: 'one', beta: 'one' })
    }
  })

  test('that lacks the release of a rollback returns to its own earlier one, and without any no host changes', async () => {
    await hosts.up({ alpha: current, beta: older, gamma: older })
    await deploy('one', '--on', 'alpha', 'beta')
    await deploy('two', '--on', 'alpha')
    await deploy('three', ...EVERYWHERE)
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

describe('the command of 0.3.0', () => {
  test.each([[[]], [['--keep', 'all']]])('makes changes that no host undoes, after a deploy with %j', async (flags) => {
    const { olderLaptop } = hosts
    await hosts.up({ alpha: current, beta: current })
    await deploy('one', ...EVERYWHERE, ...flags)
    await deploy('two')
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
    await deploy('one', ...EVERYWHERE, '--keep', '1')
    expect(await hosts.olderLaptop.deployments()).toMatchObject([{ host: { name: 'alpha' }, state: 'running' }])
    await hosts.olderLaptop.greenroom('deploy', hosts.write('two'))
    await hosts.expectSteady({ alpha: 'two' })
    await hosts.olderLaptop.greenroom('undeploy', 'till')
    await hosts.expectSteady({}, TAKEOVER_MS)
    expect(hosts.starts('beta')).toEqual([])
  })

  test('rolls a release back for later hosts too', async () => {
    await hosts.up({ alpha: current })
    await deploy('one', ...EVERYWHERE, '--keep', 'all')
    await deploy('two')
    await hosts.olderLaptop.greenroom('deploy', 'till', '--rollback')
    await hosts.up({ beta: current })
    await hosts.untilRunning({ alpha: 'one', beta: 'one' })
    expect(hosts.starts('beta')).toEqual(['one'])
  })
})

describe('a host that changes its build', () => {
  test('keeps its deployment after an upgrade, and reverts to the release that 0.3.0 deployed', async () => {
    await hosts.up({ gamma: older, beta: older })
    await hosts.olderLaptop.greenroom('deploy', hosts.write('one'), '--on', 'beta', 'gamma')
    await hosts.stop('beta')
    await hosts.up({ beta: current })
    await hosts.untilRunning({ beta: 'one', gamma: 'one' })
    await failTrialOn('beta', '--revert')
    await hosts.expectSteady({ beta: 'one', gamma: 'one' })
    expect(hosts.starts('gamma')).toEqual(['one'])
  })

  test('catches up with a deploy or an undeploy that it missed during its upgrade, and starts no old code', async () => {
    await hosts.up({ alpha: current, beta: older, gamma: older })
    await hosts.olderLaptop.greenroom('deploy', hosts.write('one'), '--on', 'alpha', 'beta', 'gamma')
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
    for (const edition of ['one', 'two', 'three']) await deploy(edition, ...EVERYWHERE, '--keep', 'all')
    await hosts.stop('beta')
    await hosts.up({ beta: older })
    await hosts.untilRunning({ alpha: 'three', beta: 'three' })
    await hosts.olderLaptop.greenroom('deploy', 'till', '--rollback')
    await hosts.untilRunning({ alpha: 'two', beta: 'two' })
    await hosts.stop('beta')
    await hosts.up({ beta: current })
    await hosts.expectSteady({ alpha: 'two', beta: 'two' })
  })
})
