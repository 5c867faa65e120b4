import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { type ProcessGroup, spawnGroup } from '../../../patterns/program/process-group.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { isAlive, watchProcesses } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { hasTools } from '../../support/tool.ts'

/** Prints the pids of three helpers: in the group, in a session of its own, and that one's child without variables. */
const WITH_HELPERS = `sleep 60 & setsid sh -c 'env -i sleep 60 & echo pids $0 $$ $!; wait' $! & wait`

expectNothingLeft()

function startShell(script: string): ProcessGroup {
  return spawnGroup('sh', ['-c', script], { stdio: ['ignore', 'pipe', 'inherit'] })
}

async function nextOutput(child: ChildProcess): Promise<string> {
  return String(await once(child.stdout!, 'data')).trim()
}

function pidsIn(line: string): number[] {
  return line.split(' ').slice(1).map(Number)
}

describe.skipIf(!hasTools('setsid'))('a process group', () => {
  test('ends the helpers of a killed child, also those that have left the group', async ({ skip }) => {
    skip(process.platform !== 'linux', 'only /proc shows whose helper an orphan is')
    const { child, ended } = startShell(WITH_HELPERS)
    const helpers = pidsIn(await nextOutput(child))
    expect(helpers.filter(isAlive)).toHaveLength(3)
    child.kill('SIGKILL')
    await ended
    expect(helpers.filter(isAlive)).toEqual([])
  })

  test("ends with the root's own process group, even if it ignores SIGTERM", async () => {
    const root = await startProgram(new URL('fixtures/root.ts', import.meta.url), {
      command: ['setsid'],
      args: ['sh', '-c', `trap '' TERM; ${WITH_HELPERS}`],
    })
    const pids = [await root.waitForLine('child'), await root.waitForLine('pids')].flatMap(pidsIn)
    process.kill(-root.pid, 'SIGKILL')
    await eventually('all have ended', () => !pids.some(isAlive))
  })

  test('signals neither another group nor a stranger that has its variables', async () => {
    const group = startShell('echo $GREENROOM_PROCESS_TREE; sleep 60')
    const other = startShell('sleep 60')
    const env = { ...process.env, GREENROOM_PROCESS_TREE: await nextOutput(group.child) }
    const stranger = spawn('sleep', ['60'], { env, detached: true, stdio: 'ignore' })
    group.signalAll('SIGKILL')
    await group.ended
    const areAlive = [other.child.pid!, stranger.pid!].map(isAlive)
    stranger.kill()
    other.signalAll('SIGKILL')
    expect(areAlive).toEqual([true, true])
  })

  test('leaves no watcher if the child does not start', async () => {
    expect(() => spawnGroup('sh', ['\0'], {})).toThrow('null bytes')
    const { child, signalAll, ended } = spawnGroup('/no/such/program', [], {})
    signalAll('SIGKILL')
    expect(await once(child, 'error')).toMatchObject([{ code: 'ENOENT' }])
    await ended
  })
})

test('a program that survives SIGUSR2 ends with its root, if nodemon sends that to every process', async () => {
  const processes = watchProcesses()
  const root = await startProgram(new URL('fixtures/root.ts', import.meta.url), {
    args: ['sh', '-c', `trap '' USR2; echo ready; exec sleep 60`],
  })
  await Promise.all([root.waitForLine('child'), root.waitForLine('ready')])
  for (const { pid } of processes.list()) if (pid !== root.pid) process.kill(pid, 'SIGUSR2')
  root.kill('SIGUSR2')
  await processes.expectNoneLeft()
})
