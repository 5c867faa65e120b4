import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import type { UpReport } from '../../cli/commands/up.ts'
import { residentRootOf } from '../../admin.ts'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { Machine } from '../support/machine.ts'
import { isAlive } from '../support/process-watcher.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { ShopProject } from './support.ts'

const MIB = 2 ** 20
const UP = ['up', '--name', 'alpha', '--listen', '127.0.0.1:0', '--allow-code']
const canMount = whyNoNetwork() === undefined

const runtime = useRuntimeDir()
expectNothingLeft()
afterEach(() => void vi.unstubAllEnvs())

function newMachine(): Machine {
  const machine = new Machine(join(runtime.path, 'alpha'))
  vi.stubEnv('XDG_RUNTIME_DIR', join(machine.home, 'run'))
  vi.stubEnv('XDG_STATE_HOME', join(machine.home, 'state'))
  return machine
}

async function detach(machine: Machine): Promise<AsyncDisposable & { readonly log: string }> {
  const { pid } = JSON.parse(await machine.run(...UP, '--detach', '--json')) as UpReport
  const { logFile } = await residentRootOf('studio')
  expect(readFileSync(logFile, 'utf8')).toContain(`process ${pid}`)
  return {
    log: logFile,
    [Symbol.asyncDispose]: async () => {
      if (isAlive(pid)) process.kill(pid)
      await eventually('the root has ended', () => !isAlive(pid))
    },
  }
}

/** Returns a function that makes a deployment print that many MiB to each of stdout and stderr. */
async function deployPrinter(machine: Machine): Promise<(mib: number) => Promise<unknown>> {
  const serve = `for (const stream of [process.stdout, process.stderr])
    await new Promise((done) => stream.write(('x'.repeat(1023) + '\\n').repeat(1024 * arguments[0]), done))
    console.error('printed', arguments[0])`
  await machine.run('deploy', new ShopProject(runtime.path).write('1', { serve }), '--on', 'alpha', '--trial', '0')
  return async (mib) => await machine.run('call', 'shop', 'shop#serve', String(mib))
}

function mountState(machine: Machine, options: string): Disposable {
  const folder = join(machine.home, 'state')
  mkdirSync(folder)
  execFileSync('mount', ['-t', 'tmpfs', '-o', `${options},mode=700`, 'tmpfs', folder])
  return { [Symbol.dispose]: () => void execFileSync('umount', ['--lazy', folder]) }
}

test('a detached root keeps the latest output in two bounded files, which leave deletes', async () => {
  const machine = newMachine()
  await using root = await detach(machine)
  expect(root.log).toBe(join(machine.state, 'studio.kept', 'host-peer.log'))
  const print = await deployPrinter(machine)
  await print(22)
  await eventually('the last line is logged', () => readFileSync(root.log, 'utf8').includes('printed 22'))
  for (const file of [root.log, `${root.log}.1`]) {
    expect(statSync(file).size).toBeLessThanOrEqual(8 * MIB)
    expect(statSync(file).mode & 0o777).toBe(0o600)
    expect(readFileSync(file, 'utf8').slice(0, 8)).toBe('[shop] x')
  }
  await machine.run('leave')
  expect(existsSync(root.log)).toBe(false)
})

test.runIf(canMount)('a detached root outlasts a full disk, and then reports the lost output', async () => {
  const machine = newMachine()
  using _disk = mountState(machine, 'size=4m')
  await using root = await detach(machine)
  const print = await deployPrinter(machine)
  const filler = join(machine.state, 'filler')
  writeFileSync(filler, Buffer.alloc(2 * MIB))
  await print(3)
  rmSync(filler)
  await print(0)
  await eventually('it logs again', () => /were lost: .*ENOSPC[^]*printed 0/.test(readFileSync(root.log, 'utf8')))
})

test.runIf(existsSync('/dev/full'))('a root in the foreground outlasts a full disk', async () => {
  const machine = newMachine()
  await using root = await machine.with({ command: ['sh', '-c', 'exec "$@" 2>/dev/full', 'sh'] }).start(...UP)
  await root.waitForLine(ROOT_IS_UP)
  const print = await deployPrinter(machine)
  await print(1)
  await print(1)
  root.kill('SIGTERM')
  expect((await root.waitForExit()).code).toBe(143)
})

test.runIf(canMount)('the log is in the runtime directory if the state directory is read-only', async () => {
  const machine = newMachine()
  using _disk = mountState(machine, 'ro')
  const { logFile } = JSON.parse(await machine.run('up', '--listen', '127.0.0.1:0', '--detach', '--json')) as UpReport
  const found = await residentRootOf('studio')
  process.kill(found.pid!)
  expect([logFile, found.logFile]).toEqual(Array(2).fill(join(machine.runtime, 'host-peer.log')))
})
