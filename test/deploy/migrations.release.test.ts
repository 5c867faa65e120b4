// Migrations in a start script, and in `--release-command`.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { isAlive } from '../support/process-watcher.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, rows, startCommand } from './support.ts'

vi.setConfig({ testTimeout: deadline(240_000) })

const studio = useStudio()
let site: Site
let database: string
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
  database = join(studio.folder, 'database')
  writeFileSync(database, '')
})
const up = async (name: string): Promise<Host> => await new Host(studio, name, []).start()
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr
const runs = (): string[] => readFileSync(database, 'utf8').split('\n').slice(0, -1)

/** Like knex, it refuses a database that is ahead of it. */
function writeMigration(schema: number): void {
  site.put(
    'migrate.js',
    `const fs = require('fs'), file = ${JSON.stringify(database)}
    if (fs.readFileSync(file, 'utf8').split('\\n').some((line) => Number(line) > ${schema})) throw new Error('unknown migration')
    fs.appendFileSync(file, '${schema}\\n')`,
  )
}

test('a migration in the start script blocks no revert, rollback or reboot, and the build after it still runs', async () => {
  await using alpha = await up('alpha')
  site.script('node migrate.js && mkdir -p dist && cp server.js dist && node dist/server.js')
  writeMigration(1)
  await deploy(0, site.write('one'), ...site.flags)

  writeMigration(2)
  const crashes = site.write('bad', { top: 'setTimeout(() => process.exit(3), 2500)' })
  expect(await deploy(1, crashes, '--trial', '30s')).toContain('failed its trial')
  expect(await site.get()).toBe('one')

  await deploy(0, site.write('two'))
  expect(await deploy(0, 'site', '--rollback')).toMatch(/has failed.*starts anyway.*--release-command/)
  await alpha.stop()
  await alpha.start()
  await eventually('it serves again', async () => (await site.get()) === 'one', 30_000)

  writeMigration(1)
  expect(await deploy(1, site.write('a new release'))).toContain('unknown migration')
})

test('a first part that has failed at a reboot runs again while the server cannot start', async () => {
  await using alpha = await up('alpha')
  const [outage, mounted] = [join(studio.folder, 'outage'), join(studio.folder, 'mounted')]
  site.script(`node mount.js && node server.js`)
  site.put(
    'mount.js',
    `const fs = require('fs'); fs.existsSync('${outage}') ? process.exit(1) : fs.writeFileSync('${mounted}', '')`,
  )
  await deploy(0, site.write('one', { top: `fs.rmSync('${mounted}')` }), ...site.flags)
  await alpha.stop()
  writeFileSync(outage, '')
  await alpha.start()
  await eventually('it has failed', async () => (await rows())[0]!.restarts > 0, 30_000)
  rmSync(outage)
  await eventually('it serves again', async () => (await site.get()) === 'one', 30_000)
})

test('a release command runs on one host before any instance changes, and not for a rollback, a new host or a reboot', async () => {
  await using alpha = await up('alpha')
  await using _beta = await up('beta')
  site.put('package.json', JSON.stringify({ name: 'site', scripts: { migrate: 'node migrate.js' } }))
  const write = (edition: string): string =>
    site.write(edition, { listen: `fs.appendFileSync('${database}', '${edition}\\n'); setInterval(() => {}, 1000)` })
  writeMigration(1)
  await deploy(
    0,
    write('one'),
    '--on',
    'name=*',
    '--keep',
    'all',
    '--release-command',
    'npm run migrate',
    '--stop-first',
  )
  writeMigration(2)
  await deploy(0, write('two'))
  expect(runs()).toEqual(['1', 'one', 'one', '2', 'two', 'two'])

  writeMigration(1)
  expect(await deploy(1, write('three'))).toMatch(/unknown migration[^]*no instance was changed/)
  expect(runs()).toHaveLength(6)

  await deploy(0, 'site', '--rollback')
  await using _gamma = await up('gamma')
  await alpha.stop()
  await alpha.start()
  await eventually('all have started', () => runs().length === 10, 30_000)
  await deploy(0, write('one'))
  expect(runs().slice(6)).toEqual(['one', 'one', 'one', 'one'])
})

test('a release command runs on the first host whose code changes', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  const write = (edition: string): string => site.write(edition, { listen: 'setInterval(() => {}, 1000)' })
  await deploy(0, write('one'), '--on', 'alpha', '--release-command', 'echo migrated')
  expect(await deploy(0, site.folder, '--on', 'name=*')).toContain('release command is skipped')
  expect(await deploy(0, write('two'), '--on', 'alpha')).toContain('alpha: migrated')
  expect((await deploy(0, site.folder, '--on', 'name=*')).match(/\w+: migrated/g)).toEqual(['beta: migrated'])
  expect(await deploy(0, 'site', '--rollback')).toContain('release command is skipped')
})

test('Ctrl-C ends a release command with its helpers, and the old version serves', async () => {
  await hostHere(studio)
  const file = join(studio.folder, 'pid')
  await deploy(0, site.write('one'), ...site.flags)
  const running = startCommand('deploy', site.write('two'), '--release-command', `sleep 100 & echo $! > ${file}; wait`)
  const pid = await eventually('it hangs', () => existsSync(file) && readFileSync(file, 'utf8'), 30_000)
  running.interrupt()
  expect((await running.waitForExit(30_000)).code).toBe(130)
  expect(running.stderr.join()).toContain('cut off on alpha')
  await eventually('it has ended', () => !isAlive(Number(pid)))
  expect(await site.get()).toBe('one')
})

test('a daemon of the first part is ended, and the deploy says so even if it fails for that', async () => {
  await hostHere(studio)
  site.script('sh daemon.sh && node server.js')
  site.put('daemon.sh', 'sleep 100 > /dev/null 2>&1 &')
  expect(await deploy(1, site.write('one', { top: "throw new Error('no cache')" }), ...site.flags)).toMatch(
    /no cache[^]*left a process in the background/,
  )
})
