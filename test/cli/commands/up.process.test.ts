import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { startGreenroom } from '../support/greenroom.ts'
import { Machine } from '../../support/machine.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { ID, machine } from '../support/detached-peer.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('up stops in order after a SIGTERM that arrives during its start', async () => {
  // A root installs its SIGUSR2 handler last, just before it boots.
  const signal = "process.on('newListener', (name) => name === 'SIGUSR2' && process.kill(process.pid, 'SIGTERM'))"
  await using peer = await startProgram(new URL('../../../cli/index.ts', import.meta.url), {
    nodeArgs: ['--import', `data:text/javascript,${signal}`],
    args: ['up', '--mesh', 'studio', '--listen', '127.0.0.1:0'],
  })
  expect(await peer.waitForExit()).toEqual({ code: 143, signal: null })
  expect(peer.stderr.join('\n')).not.toContain('the function given to run()')
})

test('up --detach founds no mesh if its root is killed during the start', async () => {
  const home = new Machine(join(runtime.path, 'a'))
  // Only the detached root has a channel. It makes a server when it begins to listen.
  const kill = `import { Server } from 'node:net'; if (process.send) Server.prototype.listen = () => process.kill(process.pid, 'SIGKILL')`
  const killed = home.with({ nodeArgs: ['--import', `data:text/javascript,${kill}`] })
  expect(await killed.fail('up', '--detach', '--listen', '127.0.0.1:0')).toContain('it ended with SIGKILL')
  expect(readdirSync(home.state, { recursive: true })).toEqual(['studio.kept', 'studio.kept/host-peer.log'])
})

test('ban takes a reason, and its JSON names the roots that have confirmed', async () => {
  const home = new Machine(join(runtime.path, 'a'))
  const peer = await home.up('rex')
  const ban = JSON.parse(await home.run('ban', ID, '--reason', 'stolen on Monday', '--json')) as object
  expect(ban).toMatchObject({ banned: { id: ID }, rotation: { epoch: 1 }, confirmed: ['rex'], unconfirmed: [] })
  expect(await home.run('ban')).toContain('stolen on Monday')
  await peer.stop()
})

test('up warns of a SQLite store that no replica could open, and creates none', async () => {
  const home = new Machine(join(runtime.path, 'a'))
  const warningOf = async (file: string): Promise<string> => {
    const peer = await home.with({ env: { GREENROOM_STORE: `sqlite:${file}` } }).up('rex')
    await peer.stop()
    return peer.program.stderr.filter((line) => line.includes('can serve entities')).join()
  }
  const folder = join(runtime.path, 'data')
  expect(await warningOf(join(folder, 'shop.db'))).toContain(`is in a missing folder: create ${folder}`)
  mkdirSync(folder)
  expect(await warningOf(folder)).toContain('is not a file')
  expect(await warningOf(join(folder, 'shop.db'))).toBe('')
  expect(readdirSync(folder)).toEqual([])
})

test.each([[[]], [['--json']]])(
  'up --detach %j reports why the peer failed to start, and leaves only its log',
  async (how) => {
    const { run, log } = machine(runtime.path, 'one')
    const up = await run('up', '--mesh', 'studio', '--detach', '--listen', '/ip4/198.51.100.1/tcp/1', ...how)
    const why = expect.stringMatching(
      /198\.51\.100\.1\/tcp\/1 \(this machine does not have that address\).*host-peer\.log/,
    )
    expect(up).toMatchObject({ code: 1, stderr: why as string })
    expect(readFileSync(log, 'utf8')).toContain('198.51.100.1')
    expect(statSync(log).mode & 0o777).toBe(0o600)
    expect(readdirSync(dirname(dirname(log)), { recursive: true })).toEqual([
      'studio.kept',
      'studio.kept/host-peer.log',
    ])
  },
)

test.each([
  [['--max-actors', '3'], '--allow-spawn'],
  [['--allow-spawn', '--max-actors', '5000'], 'maxActors must be a whole number from 1 to 4096, got 5000'],
  [
    ['--allow-spawn', '--max-actors-per-peer', '5000'],
    'maxActorsPerPeer must be a whole number from 1 to 4096, got 5000',
  ],
  [['--listen', 'foo'], "listen cannot use the address 'foo': give one like '/ip4/0.0.0.0/tcp/4001'"],
  [['--listen', 'foo', '--detach'], "listen cannot use the address 'foo': give one like '/ip4/0.0.0.0/tcp/4001'"],
])('up %j starts nothing, and says why', async (args, why) => {
  const { code, stderr } = await machine(runtime.path, 'one').run('up', '--mesh', 'studio', ...args)
  expect(code).toBe(2)
  expect(stderr).toContain(why)
})

test('up names the flags that its last start had, once', async () => {
  const notesOf = async (...args: string[]): Promise<string> => {
    await using peer = await startGreenroom('up', '--mesh', 'studio', '--listen', '127.0.0.1:0', ...args)
    await peer.waitForLine(ROOT_IS_UP)
    peer.kill('SIGTERM')
    await peer.waitForExit()
    return peer.stderr.filter((line) => line.includes('last start')).join()
  }
  expect(await notesOf('--relay', 'off', '--tag', 'gpu,eu', '--no-history', '--name', 'a')).toBe('')
  expect(await notesOf('--name', 'b', '--no-history')).toMatch(/also had --relay, --tag; this one runs/)
  expect(await notesOf('--name', 'b', '--no-history')).toBe('')
})
