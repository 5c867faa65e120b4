import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { SIGNAL_GRACE_MS } from '../../../nursery/runtime/stop-deadline.ts'
import { bundled } from '../../support/bundled.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { watchProcesses } from '../../support/process-watcher.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

/** SIGINT and SIGTERM are tested with the orphans. */
expectNothingLeft()

const program = new URL('../../nursery/fixtures/described.ts', import.meta.url)
const quiet = new URL('../../nursery/fixtures/quiet-root.ts', import.meta.url)

async function startOpera(...args: string[]): Promise<{ root: Program; pids: number[] }> {
  const root = await startProgram(program, { args })
  const line = await root.waitForLine(/^pids/, 20_000)
  await root.waitForLine('up')
  return { root, pids: line.split(' ').slice(1).map(Number) }
}

test('SIGHUP takes the tree down in order, as SIGTERM does, and exits with 129', async () => {
  const { root } = await startOpera()
  const sent = performance.now()
  root.kill('SIGHUP')
  expect(await root.waitForExit(2_000)).toEqual({ code: 129, signal: null })
  expect(performance.now() - sent).toBeLessThan(deadline(2_000))
  expect(root.stdout).toContain('the root has cleaned up')
})

test('SIGHUP to the whole process group still stops the tree gracefully', async () => {
  const { root, pids } = await startOpera()
  for (const pid of pids) process.kill(pid, 'SIGHUP')
  root.kill('SIGHUP')
  expect(await root.waitForExit()).toEqual({ code: 129, signal: null })
  expect(root.stderr).toEqual([])
  expect(root.stdout).toContain('the root has cleaned up')
})

test('a closed stdout does not change the exit code', async () => {
  const root = spawn(process.execPath, [...(await bundled()), fileURLToPath(quiet)], { stdio: 'pipe' })
  onTestFinished(() => void root.kill('SIGKILL'))
  await once(root.stdout, 'data')
  await once(root.stdout.destroy(), 'close')
  root.kill('SIGTERM')
  expect(await once(root, 'close')).toEqual([143, null])
})

test('the first stop signal decides the exit code', async () => {
  const { root } = await startOpera()
  root.kill('SIGHUP')
  // The system does not keep the order of signals that nobody has taken yet.
  await root.waitForLine('the root has cleaned up')
  root.kill('SIGTERM')
  expect(await root.waitForExit()).toEqual({ code: 129, signal: null })
})

test('SIGQUIT ends a root at once, as the system does, and its descendants with it', async () => {
  const processes = watchProcesses()
  const { root } = await startOpera()
  root.kill('SIGQUIT')
  expect(await root.waitForExit()).toEqual({ code: null, signal: 'SIGQUIT' })
  expect(root.stdout).not.toContain('the root has cleaned up')
  await processes.expectNoneLeft(2_000)
})

test.each(['process', 'warm', 'thread'])(
  'SIGUSR2 prints the live tree of actors of the kind %s, each time, and stops nothing',
  async (method) => {
    const { root } = await startOpera(method)
    const print = async (): Promise<string> => {
      const from = root.stderr.length
      root.kill('SIGUSR2')
      await eventually('the tree was printed', () => root.stderr.slice(from).some((line) => line.includes('trapdoor')))
      return root.stderr.slice(from).join('\n')
    }
    // The root can find the trapdoor before the stage hears that it is ready, and starts the prompter.
    await eventually('the prompter is there', async () => (await print()).includes('task prompter'))
    const text = await print()
    expect(text).toMatch(/^opera \(….{8}, process \d+, up for/m)
    expect(text).toContain('actor trapdoor')
    expect(text).toContain('is calling described#sing in tenor (')
    expect(text).toContain('is calling described#rehearse in stage (')
    expect(text).toContain('runs described#direct for opera (')
    expect(text).toContain('is sleeping for 600000 ms (')
    expect(text).toContain('task prompter: since')
    expect(text).not.toContain('SILENT')
    expect(text.match(/^opera \(/gm)).toHaveLength(1)
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
  },
)

test('SIGUSR2 to the processes of a tree is left to the root', async () => {
  const { root, pids } = await startOpera()
  for (const pid of pids) process.kill(pid, 'SIGUSR2')
  root.kill('SIGUSR2')
  await root.waitForLine('actor trapdoor')
  root.kill('SIGTERM')
  expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
  expect(root.stderr.filter((line) => line.includes('up for'))).toHaveLength(1)
})

const signalled = new URL('../../nursery/fixtures/signalled-program.ts', import.meta.url)

test('a main that swallows every cancel does not keep a root from ending on a signal', async () => {
  const root = await startProgram(signalled, { args: ['swallowsCancels'] })
  await root.waitForLine('up')
  root.kill('SIGTERM')
  expect(await root.waitForExit(SIGNAL_GRACE_MS + 700)).toEqual({ code: 143, signal: null })
})

test('a root whose promises keep its event loop from turning after a signal is killed', async () => {
  const root = await startProgram(signalled, { args: ['spins'] })
  await root.waitForLine('up')
  root.kill('SIGTERM')
  expect(await root.waitForExit(SIGNAL_GRACE_MS + 700)).toEqual({ code: null, signal: 'SIGKILL' })
})

describe('a resident root', () => {
  useRuntimeDir()

  test('finishes its clean-up although it gets no CPU time for the usual grace period', async () => {
    const root = await startProgram(signalled, { args: ['starves', 'busy'] })
    await root.waitForLine('up')
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
    expect(root.stderr.join()).not.toContain('grace period')
  })
})

test('the error that ended a program is shown although a signal came before everything was gone', async () => {
  const root = await startProgram(signalled, { args: ['fails'] })
  await root.waitForLine('cleaning up')
  root.kill('SIGTERM')
  expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
  expect(root.stderr.join('\n')).toContain('RangeError: what ended the program')
})

test('a signal during the final teardown of a root ends the program', async () => {
  const root = await startProgram(signalled, { args: ['isLeaving'] })
  expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
  expect(root.stdout).not.toContain('the program went on')
})
