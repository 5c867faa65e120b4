// Shipping and deploying between this build and the releases, as compiled packages.
import { describe, expect, test } from 'vitest'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import { freePort, Site } from '../deploy/site.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { oldestAndNewest, releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { answersOf, useMachines } from './support/use-machines.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
const { machine } = useMachines(runtime)

const SHIPPER = fixtureScript(new URL('fixtures/bank/shipper.ts', import.meta.url))

describe.each(oldestAndNewest(releasesSince('0.3.0')))('with release %s', { timeout: INSTALL_MS }, (release) => {
  test.each([
    { ofLaptop: GREENROOM_VERSION, ofHost: release },
    { ofLaptop: release, ofHost: GREENROOM_VERSION },
  ])('$ofLaptop ships, deploys, rolls back and undeploys on a host of $ofHost', async ({ ofLaptop, ofHost }) => {
    const laptop = machine('laptop', ofLaptop)
    const host = machine('alpha', ofHost)
    await using root = await host.up('alpha')
    await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))

    laptop.writeBank('shipped')
    laptop.write('main.js', SHIPPER)
    expect(JSON.parse(await laptop.greenroom('run', '--ship', 'main.js'))).toEqual({
      edition: 'shipped',
      release: ofHost,
    })

    await laptop.greenroom('deploy', 'bank.js', '--on', 'alpha', ...laptop.noTrial)
    laptop.writeBank('edited')
    await laptop.greenroom('deploy', 'bank.js', ...laptop.noTrial)
    expect(await laptop.call('bank#about')).toEqual({ edition: 'edited', release: ofHost })
    await laptop.greenroom('deploy', 'bank', '--rollback')
    expect(await laptop.call('bank#about')).toEqual({ edition: 'shipped', release: ofHost })
    await laptop.greenroom('undeploy', 'bank')
    expect(await laptop.deployments()).toEqual([])
  })
})

describe('with release 0.3.0, which has no folders and no settings', { timeout: INSTALL_MS }, () => {
  const release = '0.3.0'

  test('a host of that release gets neither a folder nor a setting that it would ignore', async () => {
    const laptop = machine('laptop', GREENROOM_VERSION)
    const host = machine('alpha', release)
    await using root = await host.up('alpha')
    await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
    for (const args of [[new Site(runtime.path, 1).write('one')], ['bank.js', '--env', 'A=1']])
      await expect(laptop.greenroom('deploy', ...args, '--on', 'alpha')).rejects.toThrow('too old on alpha')
    expect(await laptop.deployments()).toEqual([])
  })

  test("that release's command rolls a folder back and deploys a file, and their settings stay", async () => {
    const laptop = machine('laptop', release)
    const host = machine('alpha', GREENROOM_VERSION)
    await using root = await host.up('alpha')
    await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
    const site = new Site(runtime.path, await freePort())
    await host.greenroom('deploy', site.write('one'), ...site.flags, '--trial', '0', '--env', 'A=1')
    await host.greenroom('deploy', site.write('two'), '--env', 'A=2')
    await laptop.greenroom('deploy', 'site', '--rollback')
    expect(JSON.parse(await site.get('/env'))).toMatchObject({ A: '1' })

    await host.greenroom('deploy', 'bank.js', '--on', 'alpha', '--env', 'B=1', '--trial', '0')
    laptop.writeBank('edited')
    await laptop.greenroom('deploy', 'bank.js')
    expect(await host.deployments()).toMatchObject([{ variables: ['B'] }, { variables: ['A'] }])
  })
})

describe.each(oldestAndNewest(releasesSince('0.4.0')))(
  'a folder with settings, and release %s',
  { timeout: INSTALL_MS },
  (release) => {
    test.each([
      { ofLaptop: GREENROOM_VERSION, ofHost: release },
      { ofLaptop: release, ofHost: GREENROOM_VERSION },
    ])('$ofLaptop deploys it with a trial on a host of $ofHost, and rolls it back', async ({ ofLaptop, ofHost }) => {
      const laptop = machine('laptop', ofLaptop)
      const host = machine('alpha', ofHost)
      await using root = await host.up('alpha')
      await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
      const site = new Site(runtime.path, await freePort())

      await laptop.greenroom('deploy', site.write('one'), ...site.flags, '--env', 'A=1', '--trial', '1s')
      await laptop.greenroom('deploy', site.write('two'), '--env', 'A=2')
      expect(await answersOf(site)).toEqual({ edition: 'two', variable: '2' })
      await laptop.greenroom('deploy', 'site', '--rollback')
      expect(await answersOf(site)).toEqual({ edition: 'one', variable: '1' })
    })
  },
)

describe('with release 0.4.0, which has no release command, assets, exec or restart', { timeout: INSTALL_MS }, () => {
  test('a host of that release is named, and nothing runs there', async () => {
    const laptop = machine('laptop', GREENROOM_VERSION)
    const host = machine('alpha', '0.4.0')
    await using root = await host.up('alpha')
    await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
    const site = new Site(runtime.path, await freePort())
    site.put('assets/a.js', '')
    await laptop.greenroom('deploy', site.write('one'), ...site.flags, '--trial', '0', '--no-assets')
    for (const args of [
      ['deploy', site.write('two'), '--release-command', 'true'],
      ['deploy', site.folder, '--assets', 'assets'],
      ['restart', 'site'],
      ['exec', 'site', '--', 'true'],
    ])
      await expect(laptop.greenroom(...args)).rejects.toThrow('too old on alpha')
    expect(await site.get()).toBe('one')
  })

  test("that release's command rolls back to a release with its assets", async () => {
    const laptop = machine('laptop', '0.4.0')
    const host = machine('alpha', GREENROOM_VERSION)
    await using root = await host.up('alpha')
    await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
    const site = new Site(runtime.path, await freePort())
    const routes = "assets: () => fs.readdirSync('assets')"
    site.put('assets/a.js', '')
    await host.greenroom('deploy', site.write('one', { routes }), ...site.flags, '--trial', '0', '--assets', 'assets')
    site.put('assets/b.js', '')
    await host.greenroom('deploy', site.folder)
    await laptop.greenroom('deploy', 'site', '--rollback')
    expect(await site.get('/assets')).toBe('a.js,b.js')
  })
})
