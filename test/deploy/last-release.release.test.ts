// Deploys between this build and the last release, and programs that bring a greenroom below the floor.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeEach, expect, test, vi } from 'vitest'
import type { StoredRecord } from '../../deploy/records/deployment.ts'
import { findActors, waitForActor } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { lastReleaseBuild } from '../support/last-release.ts'
import { freePort, Site } from './site.ts'
import { diagnose, expectStates } from './states.ts'
import { Host, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

vi.setConfig({ testTimeout: deadline(90_000), hookTimeout: INSTALL_MS })

const TOO_OLD = /has greenroom 0\.7\.0.*upgrade it to 0\.8\.0/

const studio = useStudio()
let site: Site
let last: { readonly build: string; readonly env: Record<string, string> }

beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
  const build = await lastReleaseBuild()
  last = { build, env: { LIBRARY: pathToFileURL(join(build, 'index.ts')).href } }
})

/** Each host runs it with its own greenroom. */
function writeShop(edition: string): string {
  const file = studio.project.write(edition)
  writeFileSync(file, readFileSync(file, 'utf8').replace('import(', 'import(process.env.LIBRARY ?? '))
  return file
}

function writeWithGreenroom(version: string): string {
  site.put('package.json', JSON.stringify({ name: 'site', dependencies: { greenroom: version } }))
  site.put('node_modules/greenroom/package.json', JSON.stringify({ name: 'greenroom', version }))
  return site.write(version)
}

/** Rewrites a stopped host's record as it was stored before there were plans. */
function removePlan(host: Host): void {
  const file = join(host.kept, 'deployments/shop.json')
  const { name, serial, hosts, current, previous } = JSON.parse(readFileSync(file, 'utf8')) as StoredRecord
  const [now, before] = [current, previous].map((one) => ({ ...one, rollout: undefined, settings: undefined }))
  writeFileSync(file, JSON.stringify({ format: 1, name, serial, hosts, current: now, previous: before }))
}

async function priceOn(host: string): Promise<string> {
  return await (await waitForActor('shop', { where: { root: findActors(host)[0]! } })).run(price)
}

test('records without a plan are rolled back on hosts of both releases, and the last release opens the result', async () => {
  const [alpha, beta] = [new Host(studio, 'alpha', []), new Host(studio, 'beta', [], last)]
  {
    await using _alpha = await alpha.start()
    await using _beta = await beta.start()
    await command(0, 'deploy', writeShop('one'), '--on', 'alpha', 'beta')
    await beta.machine.run('deploy', writeShop('two'), '--trial', '0')
  }
  for (const host of [alpha, beta]) removePlan(host)
  {
    await using _beta = await beta.start()
    await expectStates({ 'shop@alpha': 'away', 'shop@beta': 'running' })
    await using _alpha = await alpha.start()
    await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running' })
    expect([await priceOn('alpha'), await priceOn('beta')]).toEqual(['two', 'two'])
    await command(0, 'deploy', 'shop', '--rollback')
    await beta.machine.run('restart', 'shop', '--trial', '0')
    expect([await priceOn('alpha'), await priceOn('beta')]).toEqual(['one', 'one'])
  }
  await using _downgraded = await new Host(studio, 'alpha', [], last).start()
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'away' })
  expect(await priceOn('alpha')).toBe('one')
})

test('the last release deploys over written files here, which stay, and its host takes the new flags', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  const write = (edition: string): string =>
    site.write(edition, {
      top: `fs.mkdirSync('data', { recursive: true }); fs.writeFileSync('data/${edition}', '')`,
      routes: "saved: () => fs.readdirSync('data')",
    })
  await command(0, 'deploy', write('one'), ...site.flags)
  await alpha.machine.with(last).run('deploy', write('two'), '--trial', '0')
  await command(0, 'deploy', write('three'), '--persist', 'data')
  expect(await site.get('/saved')).toBe('one,three,two')
  await command(0, 'undeploy', 'site')

  await using _beta = await new Host(studio, 'beta', [], last).start()
  await command(0, 'deploy', write('one'), '--on', 'beta', '--port', String(site.port), '--discard', 'data')
  await command(0, 'deploy', write('two'))
  expect(JSON.parse(await site.get('/env'))).toMatchObject({ NODE_ENV: 'production' })
  const { stderr } = await command(1, 'deploy', write('three'), '--release-command', 'exit 3')
  expect(stderr).toContain('give --release-command again')
})

test('a folder with a greenroom below the floor is refused, by this command and by this host', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await command(0, 'deploy', writeWithGreenroom('0.8.0'), ...site.flags)
  const pid = await site.get('/pid')
  const folder = writeWithGreenroom('0.7.0')
  expect((await command(1, 'deploy', folder, '--dry-run')).stderr).toMatch(TOO_OLD)
  expect((await command(1, 'deploy', folder)).stderr).toMatch(TOO_OLD)
  expect(await alpha.machine.with(last).fail('deploy', folder, '--stop-first')).toMatch(TOO_OLD)
  expect(await site.get('/pid')).toBe(pid)
})

test('a stored folder below the floor does not start, is named by doctor, and is replaced with its data', async () => {
  {
    await using before = await new Host(studio, 'alpha', [], last).start()
    writeWithGreenroom('0.7.0')
    site.write('old', { top: "fs.writeFileSync('uploads/a', 'kept')" })
    await before.machine.run('deploy', site.folder, ...site.flags, '--trial', '0', '--persist', 'uploads')
  }
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await eventually('its start is refused', async () => (await rows())[0]?.state === 'restarting', 30_000)
  expect(await diagnose()).toEqual([expect.stringMatching(/^problem site on alpha .*has greenroom 0\.7\.0/)])
  await expect(site.get()).rejects.toThrow('ECONNREFUSED')
  expect((await command(1, 'restart', 'site')).stderr).toMatch(TOO_OLD)

  writeWithGreenroom('0.8.0')
  await command(0, 'deploy', site.write('new', { routes: "upload: () => fs.readFileSync('uploads/a')" }))
  expect((await command(1, 'deploy', 'site', '--rollback')).stderr).toMatch(TOO_OLD)
  expect([await site.get(), await site.get('/upload')]).toEqual(['new', 'kept'])
  await expectStates({ 'site@alpha': 'running' })
})
