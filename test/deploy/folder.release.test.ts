import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { findActors, service } from '../../index.ts'
import { startInProcess } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { Machine } from '../support/machine.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { isAlive } from '../support/process-watcher.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, LISTEN, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})
const up = async (name = 'alpha', ...flags: string[]): Promise<Host> => await new Host(studio, name, flags).start()
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

const variables = async (): Promise<Record<string, string>> => JSON.parse(await site.get('/env'))

test('a folder runs as under npm start, and the first part of its script once for all instances', async () => {
  await hostHere(studio)
  site.script('echo migrated >> runs.txt && ACT="act $PORT" node server.js')
  const routes = "runs: () => fs.readFileSync('runs.txt'), channel: () => typeof process.send"
  await deploy(0, site.write('one', { routes }), ...site.flags, '--instances', '3', '--discard', 'runs.txt')
  expect(await site.get('/runs')).toBe('migrated\n')
  expect(await site.get('/channel')).toBe('undefined')
  expect(await variables()).toMatchObject({ ACT: `act ${site.port}`, npm_package_version: '1.2.3' })
  expect(await site.get('/env')).not.toContain('preload')
  expect((await command(0, 'deploy', site.folder)).stdout).toContain('already runs')
  expect(await deploy(1, site.folder, '--command', 'ls nowhere && node server.js')).toMatch(/has failed[^]*nowhere/)
  expect(await site.get()).toBe('one')
})

test('a script that names a .env file starts with the variables in its place', async () => {
  await hostHere(studio)
  site.script('node --env-file=.env server.js')
  await deploy(0, site.write('one'), ...site.flags, '--env-file', site.put('.env', 'A=1'))
  expect(await variables()).toMatchObject({ A: '1' })
})

test('a build in the start script leaves the files of the running release alone', async () => {
  await hostHere(studio)
  site.script('rm -rf dist && sleep 1 && mkdir dist && touch dist/page && node server.js')
  await deploy(0, site.write('one', { routes: "page: () => fs.existsSync('dist/page')" }), ...site.flags)
  expect(await site.underLoad(() => deploy(0, site.folder, '--env', 'A=1', '--discard', 'dist'), '/page')).toEqual([
    'true',
  ])
})

test.each([
  { isBlocked: false, place: '/alpha/greenroom-deployments/' },
  { isBlocked: true, place: '/alpha/.local/' },
])('under a hidden state directory, a folder runs in $place, which leave clears', async ({ isBlocked, place }) => {
  const home = join(studio.folder, 'alpha')
  const machine = new Machine(home, { env: { XDG_STATE_HOME: join(home, '.local/state') } })
  if (isBlocked) writeFileSync(join(home, 'greenroom-deployments'), '')
  const root = await machine.start('up', '--name', 'alpha', '--listen', LISTEN, '--allow-code')
  await root.waitForLine(ROOT_IS_UP, 30_000)
  site.write('one', { routes: "place: () => require.resolve('greenroom/package.json') && __dirname" })
  await machine.run('deploy', site.folder, ...site.flags, '--trial', '0', '--persist', 'uploads')
  const folder = await site.get('/place')
  expect(folder).toContain(place)
  expect(root.stderr.join().includes('sendFile')).toBe(isBlocked)
  await machine.run('leave')
  expect(existsSync(folder)).toBe(false)
  expect(existsSync(join(home, 'greenroom-deployments'))).toBe(isBlocked)
})

test("logs has a failed first deploy's output, and why does not take a running folder for dead", async () => {
  await using _alpha = await up()
  await deploy(1, site.write('one', { top: "throw new Error('no stage')" }), ...site.flags)
  expect((await command(0, 'logs', 'site')).stdout).toContain('Error: no stage')
  await deploy(0, site.write('two'), ...site.flags)
  expect((await command(0, 'why', 'site')).stdout).toContain('deployed folder')
})

test('variables stay, are merged or replaced, return with a rollback, and reach a new host', async () => {
  await using _alpha = await up()
  site.write('one', {
    listen: 'setInterval(() => {}, 1000)',
    top: 'console.log(`has ${process.env.A} ${process.env.B}`)',
  })
  const printed = async (): Promise<string[] | null> =>
    (await command(0, 'logs', 'site')).stdout.match(/has \w+ \w+$/gm)
  await deploy(0, site.folder, '--on', 'alpha', '--env', 'A=1')
  await deploy(0, site.folder, '--env', 'B=2')
  expect(await deploy(0, site.folder, '--env-file', site.put('../b.env', 'B=3'))).toContain('no longer gets A')
  await deploy(0, 'site', '--rollback', '--restore-env')
  await using _beta = await up('beta')
  await deploy(0, site.folder, '--on', 'alpha', 'beta')
  expect(await printed()).toEqual(['has 1 undefined', 'has 1 2', 'has undefined 3', 'has 1 2', 'has 1 2'])
  await deploy(0, site.folder, '--no-env')
  expect((await printed())!.at(-1)).toBe('has undefined undefined')
})

test("joinMesh() is in the host's mesh, and a rollout fails none of its calls", async () => {
  await hostHere(studio)
  await deploy(0, site.writeMember('one'), ...site.flags, '--group', 'shops')
  const answers = new Set<string>()
  const callers = [0, 300, 1_500].map(async (ms) => {
    while (!answers.has('over')) answers.add(await service('shops').run(price, ms).catch(String))
  })
  await deploy(0, site.writeMember('two')).finally(() => answers.add('over'))
  await Promise.all(callers)
  expect([...answers].toSorted()).toEqual(['one', 'over', 'two'])
  await eventually('the old one has left', () => findActors('site').length === 1, 1_000)
})

test('a later crash shows its file and line, and that the missing file stayed behind', async () => {
  await hostHere(studio)
  site.put('.gitignore', 'data\n')
  site.put('data/prices.json', '{}')
  await deploy(0, site.write('one', { routes: "prices: () => fs.readFileSync('data/prices.json')" }), ...site.flags)
  await expect(site.get('/prices')).rejects.toThrow('hang up')
  expect(await site.get()).toBe('one')
  for (const args of [['deployments'], ['logs', 'site']]) {
    const { stdout } = await command(0, ...args)
    expect(stdout).toContain(`${join(site.folder, 'server.js')}:3`)
    expect(stdout).toContain('data stayed behind in the deploy, because git ignores it')
  }
})

test('a past crash is one line in doctor, and no part of a failed deploy', async () => {
  await hostHere(studio)
  await deploy(0, site.write('one', { routes: "crash: () => { throw new Error('long ago') }" }), ...site.flags)
  await expect(site.get('/crash')).rejects.toThrow('hang up')
  await pollSlowly('it runs again', async () => (await rows()).some((row) => row.problem && row.state === 'running'))

  const doctor = startInProcess('doctor', '--mesh', 'studio')
  await doctor.waitForExit(60_000)
  expect(doctor.stdout.join('\n')).toMatch(/has failed before: its process exited with code 1$/m)

  const { stdout, stderr } = await command(1, 'deploy', site.write('two', { top: "throw new Error('just now')" }))
  expect(stderr).toContain('just now')
  expect(stdout).not.toContain('long ago')
})

test('an instance far over --memory is killed, and its helper ends with it and with a killed root', async () => {
  await using alpha = await up()
  const top = "const helper = require('child_process').spawn('sleep', ['100']), kept = []"
  const routes = 'helper: () => helper.pid, grow: () => void setTimeout(() => kept.push(Buffer.alloc(450e6, 1)), 50)'
  await deploy(0, site.write('one', { top, routes }), ...site.flags, '--memory', '200M')
  const first = Number(await site.get('/helper'))
  await site.get('/grow')
  await pollSlowly('it is over', async () => (await rows())[0]!.problem?.includes('--memory allows 200 MiB'), 20_000)
  expect(isAlive(first)).toBe(false)
  const pids = [await site.get('/helper'), await site.get('/pid')].map(Number)
  await alpha.stop('SIGKILL')
  await eventually('both have ended', () => !pids.some(isAlive))
  await alpha.start()
  await eventually('it serves again', async () => (await site.get()) === 'one', 20_000)
})

test.each(['node hang.js', 'node hang.js && node server.js'])(
  'Ctrl-C during %j ends it, and leaves the old version',
  async (script) => {
    await hostHere(studio)
    const file = join(studio.folder, 'pid')
    site.put(
      'hang.js',
      `require('fs').writeFileSync(${JSON.stringify(file)}, String(process.pid)); setInterval(() => {}, 1000)`,
    )
    await deploy(0, site.write('one'), ...site.flags)
    const running = startInProcess('deploy', site.write('two'), '--command', script, '--mesh', 'studio')
    const pid = await eventually('it hangs', () => existsSync(file) && readFileSync(file, 'utf8'), 30_000)
    running.interrupt()
    expect((await running.waitForExit(30_000)).code).toBe(130)
    await eventually('it has ended', () => !isAlive(Number(pid)))
    expect(await site.get()).toBe('one')
  },
)
