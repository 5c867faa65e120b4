import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, expect, test, vi } from 'vitest'
import { type Command, startGreenroom } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { isAlive } from '../support/process-watcher.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, startCommand } from './support.ts'

vi.setConfig({ testTimeout: deadline(240_000) })

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})
const up = async (name: string): Promise<Host> => await new Host(studio, name, []).start()
const exec = (...words: string[]): Command => startCommand('exec', 'site', '--', ...words)
const COMMAND = fileURLToPath(new URL('../../cli/index.ts', import.meta.url))
const hasScript = spawnSync('script', ['--version']).status === 0

async function deployHere(...flags: string[]): Promise<void> {
  await hostHere(studio)
  await command(0, 'deploy', site.write('one'), ...site.flags, ...flags)
}

test('exec passes words, bytes and the exit code as they are', async () => {
  await deployHere('--env', 'a.b=dotted')
  const words = ['a b', "it's", '$HOME', '', '--json']
  const { stdout } = await command(
    0,
    'exec',
    'site',
    '--',
    'node',
    '-p',
    'JSON.stringify([process.env["a.b"], ...process.argv.slice(1)])',
    '--',
    ...words,
  )
  expect(JSON.parse(stdout)).toEqual(['dotted', ...words])
  expect((await command(127, 'exec', 'site', '--', 'absent', 'program')).stderr).toContain('not found')
  expect((await command(0, 'exec', 'site', '--', 'ls | wc -l')).stdout.trim()).toBe('2')
  const items = (await command(3, 'exec', 'site', '--json', '--', 'echo a >&2; exit 3')).stdout.split('\n')
  expect(items.map((item) => JSON.parse(item))).toMatchObject([
    { stream: 'stderr', text: 'a' },
    { host: { name: 'alpha' }, exitCode: 3 },
  ])
  await command(137, 'exec', 'site', '--', 'node', '-e', "process.kill(process.pid, 'SIGKILL')")

  const bytes = Buffer.from(Array.from({ length: 20e6 }, (_, index) => index * 7))
  const child = spawn(process.execPath, [COMMAND, 'exec', 'site', '--mesh', 'studio', '--', 'cat'])
  child.stdin.end(bytes)
  const [echo, [code]] = await Promise.all([child.stdout.toArray(), once(child, 'close')])
  expect([code, Buffer.concat(echo).equals(bytes)]).toEqual([0, true])
})

test('Ctrl-C reaches a command that does not read its input, and the third ends one that ignores it', async () => {
  await deployHere()
  const handling = exec(
    'node',
    '-e',
    "process.on('SIGINT', () => process.exit(9)); console.log('waiting'); setInterval(() => {}, 1000)",
  )
  handling.type('x'.repeat(30e6))
  await handling.waitForLine('waiting', 30_000)
  handling.interrupt()
  expect((await handling.waitForExit()).code).toBe(9)

  const deaf = exec(
    'node',
    '-e',
    "process.on('SIGINT', () => {}); console.log(process.pid); setInterval(() => {}, 1000)",
  )
  const pid = Number(await deaf.waitForLine(/^\d+$/, 30_000))
  for (let press = 0; press < 3; press++) deaf.interrupt()
  expect((await deaf.waitForExit()).code).toBe(130)
  await eventually('it has ended', () => !isAlive(pid))
})

test('a command and its helpers end with a killed caller, an undeploy and a killed host', async () => {
  await using alpha = await up('alpha')
  const script = 'setsid sleep 100 & echo $!; wait'
  await command(0, 'deploy', site.write('one'), ...site.flags)
  const caller = await startGreenroom('exec', 'site', '--mesh', 'studio', '--', script)
  const ofCaller = Number(await caller.waitForLine(/^\d+$/, 30_000))
  caller.kill()
  await eventually('it has ended with its caller', () => !isAlive(ofCaller), 20_000)

  const undeployed = exec(script)
  const ofUndeployed = Number(await undeployed.waitForLine(/^\d+$/, 30_000))
  await command(0, 'undeploy', 'site')
  expect(isAlive(ofUndeployed)).toBe(false)
  expect((await undeployed.waitForExit()).code).toBe(1)
  expect(undeployed.stderr.join()).toContain('undeployed')

  await command(0, 'deploy', site.folder, ...site.flags)
  const orphaned = exec(script)
  const ofHost = Number(await orphaned.waitForLine(/^\d+$/, 30_000))
  await alpha.stop('SIGKILL')
  expect((await orphaned.waitForExit(30_000)).code).toBe(1)
  await eventually('it has ended with its host', () => !isAlive(ofHost))
  // It clears what the kill has left.
  await alpha.start()
})

test('a command keeps its files through two deploys, and they go when it ends', async () => {
  await deployHere()
  const running = exec('pwd; read go; grep -c one server.js')
  const folder = await running.waitForLine('/copies/', 30_000)
  for (const edition of ['two', 'three']) await command(0, 'deploy', site.write(edition))
  running.type('go')
  expect((await running.waitForExit()).code).toBe(0)
  await eventually('its copy is gone', () => !existsSync(folder))
})

test('a caller that does not read holds up only its own command', async () => {
  await deployHere()
  const file = join(studio.folder, 'pid')
  const child = spawn(process.execPath, [COMMAND, 'exec', 'site', '--mesh', 'studio', '--', `echo $$ > ${file}; yes`])
  await using _killing = {
    [Symbol.asyncDispose]: async () => {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    },
  }
  await once(child.stdout, 'readable')
  expect((await command(0, 'exec', 'site', '--', 'echo', 'free')).stdout).toBe('free')
  await command(0, 'undeploy', 'site')
  expect(isAlive(Number(readFileSync(file, 'utf8')))).toBe(false)
})

test('exec runs on one host, or on all of --on with the same input, and the history names it', async () => {
  await using _alpha = await up('alpha')
  await using beta = await up('beta')
  await command(0, 'deploy', studio.project.write('one'), '--on', 'alpha', 'beta', '--env', 'TOKEN=hunter2')
  expect((await command(0, 'exec', 'shop', '--', 'echo', 'hunter2')).stdout).toBe('hunter2')
  const both = startCommand('exec', 'shop', '--on', 'name=*', '--', 'cat; case $PWD in */beta/*) exit 4; esac')
  both.type('to all')
  both.endInput()
  expect((await both.waitForExit(30_000)).code).toBe(4)
  expect(both.stdout.toSorted()).toEqual(['alpha: to all', 'beta: to all'])

  const history = async (): Promise<string> => (await command(0, 'history', '--type', 'act')).stdout
  await eventually('it is recorded', async () => (await history()).includes('ran a command in shop'))
  expect(await history()).toContain('echo [TOKEN]')
  const cut = startCommand('exec', 'shop', '--on', 'beta', '--', 'echo $$; exec sleep 100')
  const pid = Number(await cut.waitForLine(/^\d+$/, 30_000))
  await beta.stop()
  expect([(await cut.waitForExit()).code, isAlive(pid)]).toEqual([1, false])
  expect((await command(4, 'exec', 'shop', '--on', 'alpha', 'beta', '--', 'true')).stderr).toContain('beta is away')
})

test.skipIf(!hasScript)("at a terminal, Node's REPL works, and Ctrl-C stops only its line (needs script)", async () => {
  await deployHere('--env', 'MOTTO=encore')
  const line = `stty cols 97 rows 31; exec "${process.execPath}" "${COMMAND}" exec site --mesh studio -- node`
  using terminal = spawn('script', ['-qefc', line, '/dev/null'])
  let screen = ''
  terminal.stdout.on('data', (data: Buffer) => {
    screen += data.toString()
  })
  const typeAndSee = async (keys: string, shown: string): Promise<void> => {
    terminal.stdin.write(keys)
    await eventually(`the screen shows ${shown}`, () => screen.includes(shown), 30_000)
  }
  await typeAndSee('', '> ')
  await typeAndSee('process.env.MOTTO + process.stdout.columns\r', 'encore97')
  await typeAndSee("console.log('loop' + 'ing'); for (;;);\r", 'looping')
  await typeAndSee('\u0003', 'interrupted')
  terminal.stdin.write('process.exit(5)\r')
  expect((await once(terminal, 'close'))[0]).toBe(5)
})

test('a restart goes host by host, keeps the way back, and stops where an instance does not stay up', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  const fault = join(studio.folder, 'fault')
  const top = `note('start'); if (process.getBuiltinModule('fs').existsSync('${fault}')) setTimeout(() => process.exit(3), 2500)`
  await command(0, 'deploy', studio.project.write('one'), '--on', 'alpha', 'beta')
  await command(0, 'deploy', studio.project.write('two', { top }))
  const releases = async (): Promise<string> => (await command(0, 'releases', '--json')).stdout
  const before = await releases()
  expect((await command(0, 'restart', 'shop')).stdout).toMatch(/alpha: shop was restarted\nbeta: shop was restarted/)
  expect(studio.project.notes()).toHaveLength(4)
  expect(await releases()).toBe(before)

  site.put('../fault', '')
  expect((await command(1, 'restart', 'shop', '--trial', '30s')).stderr).toMatch(
    /not stayed up on alpha.*not reached beta/,
  )
  await command(0, 'deploy', 'shop', '--rollback')
})
