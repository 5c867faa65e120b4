// What a host of a release has stored runs on after its upgrade. All builds are compiled packages.
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import { freePort, Site } from '../deploy/site.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { answersOf, useMachines } from './support/use-machines.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
const { machine, upgrade } = useMachines(runtime)

const STARTS = fixtureScript(new URL('fixtures/bank/starts.ts', import.meta.url))

describe.each(releasesSince('0.3.0'))('with release %s', { timeout: INSTALL_MS }, (release) => {
  test('an upgraded host keeps its deployment, the settings and the previous version', async () => {
    const host = machine('alpha', release)
    let before: unknown
    const recorded = async (): Promise<unknown> =>
      (await host.deployments()).map(({ name, version, groups }) => ({ name, version, groups }))
    {
      await using _root = await host.up('alpha')
      await host.greenroom('deploy', 'bank.js', '--on', 'alpha', '--group', 'banks', ...host.noTrial)
      host.writeBank('two')
      await host.greenroom('deploy', 'bank.js', ...host.noTrial)
      before = await recorded()
    }
    upgrade(host)
    host.writeBank('three')

    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await recorded()).toEqual(before)
    expect(await host.call('bank#about')).toEqual({ edition: 'two', release: GREENROOM_VERSION })
    await host.greenroom('deploy', 'bank', '--rollback')
    expect(await host.call('bank#about')).toEqual({ edition: 'one', release: GREENROOM_VERSION })
    await host.greenroom('deploy', 'bank.js', '--trial', '0')
    expect(await host.call('bank#about')).toEqual({ edition: 'three', release: GREENROOM_VERSION })
    expect(await host.deployments()).toMatchObject([{ groups: ['banks'] }])
    const history = await host.greenroom('history')
    expect(history.match(/(deployed|rolled) bank/g)).toEqual([
      'deployed bank',
      'deployed bank',
      'rolled bank',
      'deployed bank',
    ])
  })
})

describe('with release 0.3.0, which has no folders and no settings', { timeout: INSTALL_MS }, () => {
  const release = '0.3.0'

  test("a host of that release takes a version with a package's command, and runs it after an upgrade", async () => {
    const laptop = machine('laptop', GREENROOM_VERSION)
    const host = machine('alpha', release)
    const json = laptop.write('package.json', '{ "type": "module", "greenroom": { "include": ["node_modules/tool"] } }')
    mkdirSync(join(dirname(json), 'node_modules/tool'))
    laptop.write('node_modules/tool/package.json', '{ "name": "tool", "bin": "tool.js" }')
    laptop.write('node_modules/tool/tool.js', '')
    {
      await using root = await host.up('alpha')
      await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
      await laptop.greenroom('deploy', 'bank.js', '--on', 'alpha', '--trial', '0')
    }
    upgrade(host)
    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await host.call('bank#about')).toEqual({ edition: 'one', release: GREENROOM_VERSION })
  })

  test('an upgraded host gives a deployment the files that it wrote beside its code', async () => {
    const host = machine('alpha', release)
    host.write('starts.js', STARTS)
    {
      await using _root = await host.up('alpha')
      await host.greenroom('deploy', 'starts.js', '--on', 'alpha')
    }
    upgrade(host)
    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await host.greenroom('call', 'starts', 'starts#read')).toContain('start;start;')
  })
})

describe.each(releasesSince('0.4.0'))('a folder with settings, and release %s', { timeout: INSTALL_MS }, (release) => {
  test('an upgraded host runs it from the record of format 2 and the stored code, with its data', async () => {
    const host = machine('alpha', release)
    const site = new Site(runtime.path, await freePort())
    const top = "fs.mkdirSync('data', { recursive: true }); fs.appendFileSync('data/starts', 'start;')"
    const code = { top, routes: "starts: () => fs.readFileSync('data/starts')" }
    const settings = ['--env', 'A=1', '--persist', 'data', '--health', '/', '--keep', 'all', '--trial', '0']
    const recorded = async (): Promise<unknown> =>
      (await host.deployments()).map(({ version, previous, port, variables, keep, by, at }) => {
        return { version, previous, port, variables, keep, by, at }
      })
    let before: unknown
    {
      await using _root = await host.up('alpha')
      await host.greenroom('deploy', site.write('one', code), ...site.flags, ...settings)
      await host.greenroom('deploy', site.write('two', code), '--env', 'A=2')
      before = await recorded()
    }
    const record = join(runtime.path, 'alpha/state/greenroom/studio.kept/deployments/site.json')
    expect(JSON.parse(readFileSync(record, 'utf8'))).toMatchObject({ format: 2 })
    rmSync(site.folder, { recursive: true })
    upgrade(host)

    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await recorded()).toEqual(before)
    expect(await answersOf(site)).toEqual({ edition: 'two', variable: '2' })
    expect(await site.get('/starts')).toBe('start;'.repeat(3))
    await host.greenroom('deploy', 'site', '--rollback')
    expect(await answersOf(site)).toEqual({ edition: 'one', variable: '1' })
  })
})
