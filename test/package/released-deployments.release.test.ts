// Shipping and deploying between this build and the releases, as compiled packages.
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import { freePort, Site } from '../deploy/site.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine } from './support/bank-machine.ts'
import { asPackage, type Build } from './support/builds.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const SHIPPER = `
import { openPool, run } from 'greenroom'
import { about, bank } from './bank.js'
const ask = (pool) => pool.run(about)
if (import.meta.main)
  await run(async () => console.log(JSON.stringify(await openPool({ modules: [bank], on: 'alpha', size: 1 }, ask))))
`

const STARTS = `
import { appendFileSync, readFileSync } from 'node:fs'
import { expose } from 'greenroom'
const file = import.meta.dirname + '/starts.txt'
appendFileSync(file, 'start;')
export const read = () => readFileSync(file, 'utf8')
expose(import.meta, { read }, 'starts')
`

const builds = new Map<string, Build>()
beforeAll(async () => {
  for (const release of releasesSince('0.3.0')) builds.set(release, await asPackage(release))
  builds.set(GREENROOM_VERSION, await asPackage())
}, INSTALL_MS)

function machine(name: string, version: string): BankMachine {
  return new BankMachine(join(runtime.path, name), builds.get(version)!)
}

describe.each(releasesSince('0.3.0'))('with release %s', { timeout: INSTALL_MS }, (release) => {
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
    host.install(builds.get(GREENROOM_VERSION)!)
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
    host.install(builds.get(GREENROOM_VERSION)!)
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
    host.install(builds.get(GREENROOM_VERSION)!)
    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await host.greenroom('call', 'starts', 'starts#read')).toContain('start;start;')
  })
})

describe.each(releasesSince('0.4.0'))('a folder with settings, and release %s', { timeout: INSTALL_MS }, (release) => {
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
    host.install(builds.get(GREENROOM_VERSION)!)

    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await recorded()).toEqual(before)
    expect(await answersOf(site)).toEqual({ edition: 'two', variable: '2' })
    expect(await site.get('/starts')).toBe('start;'.repeat(3))
    await host.greenroom('deploy', 'site', '--rollback')
    expect(await answersOf(site)).toEqual({ edition: 'one', variable: '1' })
  })
})

async function answersOf(site: Site): Promise<{ edition: string; variable: string }> {
  const { A } = JSON.parse(await site.get('/env')) as { A: string }
  return { edition: await site.get(), variable: A }
}
