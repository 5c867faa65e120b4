// With default settings, a deploy loses neither files nor requests.
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test, vi } from 'vitest'
import { meshDataFolder } from '../../features/code/copies/copy-spec.ts'
import { leaveMesh } from '../../admin.ts'
import { joinMesh } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { freePort, Site } from './site.ts'
import { command } from './support.ts'

vi.setConfig({ testTimeout: deadline(60_000) })

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

let site: Site
beforeEach(async () => {
  site = new Site(directory.path, await freePort())
})

const up = async () => await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

/** `/save` writes a file into `data` and one into `logs`. `/saved` lists those of `data`. */
function writeSaver(edition: string, top = ''): string {
  const save = `save: () => ['data', 'logs'].map((one) => fs.writeFileSync(one + '/${edition}', 'kept'))`
  return site.write(edition, {
    top: `for (const one of ['data', 'logs']) fs.mkdirSync(one, { recursive: true }); ${top}`,
    routes: `${save}, saved: () => fs.readdirSync('data')`,
  })
}

test('a deploy refuses to hide written files, and remembers each decision through a refusal and a rollback', async () => {
  await using _alpha = await up()
  await deploy(0, writeSaver('one'), ...site.flags)
  await site.get('/save')
  await deploy(0, site.folder, '--env', 'SAME_CODE=1')

  const refusal = await deploy(1, writeSaver('two'), '--release-command', 'echo migrated')
  expect(refusal).toMatch(/data\/one, logs\/one.*--persist.*--discard/)
  expect(refusal).not.toContain('alpha: migrated')
  expect(await deploy(1, site.folder, '--persist', 'data')).toContain(': logs/one;')
  expect([await site.get(), await site.get('/saved')]).toEqual(['one', 'one'])
  expect(await deploy(0, site.folder, '--discard', 'logs')).toContain('alpha: migrated')
  await site.get('/save')

  await deploy(0, 'site', '--rollback')
  await deploy(0, writeSaver('three'))
  expect(await site.get('/saved')).toBe('one,two')
  expect(globSync('**/logs/*', { cwd: directory.path })).toEqual([])
})

test('a rollback and a revert go on, and keep the files for a later --persist', async () => {
  await using _alpha = await up()
  await deploy(0, writeSaver('one'), ...site.flags, '--env', 'ACT=first')
  await deploy(0, writeSaver('two'))
  await site.get('/save')
  expect(await deploy(0, 'site', '--rollback')).toContain('data/two')
  expect(await deploy(1, writeSaver('three'))).toContain('data/two')

  const crash = "fs.writeFileSync('draft', ''); server.once('request', () => setTimeout(() => process.exit(3), 1500))"
  site.write('bad', { listen: `${crash}; server.listen(process.env.PORT)` })
  const flags = ['--persist', 'data', '--discard', 'logs', '--env', 'ACT=second', '--trial', '30s']
  expect(await deploy(1, site.folder, ...flags)).toContain('failed its trial')
  expect(JSON.parse(await site.get('/env'))).toMatchObject({ ACT: 'first' })
  expect(await deploy(1, writeSaver('four'))).toContain(': draft;')
  await deploy(0, site.folder, '--discard', 'draft')
  expect(await site.get('/saved')).toBe('two')
})

test('leaving the mesh keeps the written files, and no other', async () => {
  {
    await using _alpha = await up()
    await deploy(0, writeSaver('one'), ...site.flags)
    await site.get('/save')
  }
  await leaveMesh('studio')
  const kept = globSync(join(meshDataFolder('studio'), 'written/*/*/*'))
  expect(kept.map((file) => readFileSync(file, 'utf8'))).toEqual(['kept', 'kept'])
  expect(globSync(join(meshDataFolder('studio'), '**/server.js'))).toEqual([])
})

/** It answers 500 while a file holds its edition, or `all`. */
function writeFailing(edition: string): string {
  const isDown = `['all', '${edition}'].includes(fs.readFileSync(${JSON.stringify(join(directory.path, 'down'))}, 'utf8'))`
  return site.write(edition, {
    routes: `'': (response) => void (response.statusCode = ${isDown} ? 500 : 404)`,
    listen: `server.listen(${site.port})`,
  })
}
const bringDown = (what: string): void => writeFileSync(join(directory.path, 'down'), what)

test.each(['with', 'without'])('a release that answers 500 does not take over, %s --port', async (how) => {
  await using _alpha = await up()
  bringDown('two')
  await deploy(0, writeFailing('one'), ...(how === 'with' ? site.flags : ['--on', 'alpha']))
  const answers = await site.underLoad(async () => {
    expect(await deploy(1, writeFailing('two'), '--start-timeout', '5s')).toMatch(/status 500.*--health/)
  })
  expect(answers).toEqual(['one'])
  await deploy(0, site.folder, ...site.flags, '--health', '/pid')
})

test('a rollback to a release that answers 500 goes on only if the current one fails too', async () => {
  await using _alpha = await up()
  bringDown('')
  await deploy(0, writeFailing('one'), ...site.flags, '--start-timeout', '8s')
  await deploy(0, writeFailing('two'))
  bringDown('one')
  expect(await deploy(1, 'site', '--rollback')).toContain('status 500')
  bringDown('all')
  await deploy(0, 'site', '--rollback')
  expect(await site.get()).toBe('one')
})

test.each([
  ['gets no request', "require('net').createServer((socket) => socket.on('data', () => process.exit(3)))"],
  ['need not answer', "require('http').createServer()"],
])('a server for another protocol %s', async (_how, server) => {
  await using _alpha = await up()
  await deploy(0, site.write('one', { listen: `${server}.listen(process.env.PORT)` }), ...site.flags, '--drain', '0')
})

test('a script that cannot share its port needs --stop-first once, and no rollback does', async () => {
  await using _alpha = await up()
  await deploy(0, site.write('one'), ...site.flags)
  site.script('node server.js | cat')
  const answers = await site.underLoad(async () => {
    expect(await deploy(1, site.write('two'))).toMatch(/--stop-first.*node server\.js \| cat/)
  })
  expect(answers).toEqual(['one'])
  await deploy(0, site.folder, '--stop-first')
  await deploy(0, site.write('three'))
  await deploy(0, 'site', '--rollback', '--to', '1', '--no-stop-first')
  expect(await site.get()).toBe('one')
})

const modeOf = async (): Promise<unknown> => (JSON.parse(await site.get('/env')) as NodeJS.ProcessEnv)['NODE_ENV']

test('only a first deploy adds NODE_ENV, and a file of variables does not remove it', async () => {
  await using _alpha = await up()
  expect(await deploy(0, site.write('one'), ...site.flags)).toContain('NODE_ENV=production')
  expect(await modeOf()).toBe('production')
  await deploy(0, site.folder, '--env-file', site.put('prod.env', 'A=1'))
  expect(await modeOf()).toBe('production')

  await deploy(0, site.folder, '--no-env')
  expect(await deploy(0, site.write('two'), '--env-file', site.put('prod.env', 'A=2'))).not.toContain('NODE_ENV')
  expect(await modeOf()).toBe(process.env['NODE_ENV'])

  await command(0, 'undeploy', 'site')
  expect(await deploy(0, site.folder, ...site.flags, '--env', 'NODE_ENV=staging')).not.toContain('production')
  expect(await modeOf()).toBe('staging')
})

test('a release that resets each connection does not take over from one that answers', async () => {
  await using _alpha = await up()
  await deploy(0, site.write('one'), ...site.flags)
  site.write('two', {
    listen: "require('http').createServer(({ socket }) => socket.destroy()).listen(process.env.PORT)",
  })
  expect(await deploy(1, site.folder, '--start-timeout', '5s')).toContain('gives no answer')
  expect(await site.get()).toBe('one')
})

test('a deploy after an undeploy refuses to hide what was persisted or left behind', async () => {
  await using _alpha = await up()
  await deploy(0, writeSaver('one'), ...site.flags, '--persist', 'data')
  await site.get('/save')
  await command(0, 'undeploy', 'site')
  expect(await deploy(1, writeSaver('two'), ...site.flags)).toMatch(/data\/one[^]*logs\/one/)
  expect((await command(2, 'deploy', site.folder, ...site.flags, '--discard', '*.log')).stderr).toContain('no pattern')
  await deploy(0, site.folder, ...site.flags, '--persist', 'data', '--discard', 'logs')
  expect(await site.get('/saved')).toBe('one')
})
