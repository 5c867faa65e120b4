import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { SAME_SIGNAL_MS } from '../../../nursery/process/stop-signal.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { TERMINATED, start, pidOf } from './support/stopping-root.ts'

expectNothingLeft()

/** Sends SIGTERM to the named actors and then to the root. */
async function signalAll(root: Program, ...names: string[]): Promise<void> {
  for (const pid of await Promise.all(names.map((name) => pidOf(root, name)))) process.kill(pid, 'SIGTERM')
  root.kill('SIGTERM')
}

describe('SIGTERM to a root', () => {
  test.each([
    ['actor', 'worker'],
    ['task', 'root'],
  ])('honours graceMs for a slow %s', async (scenario, name) => {
    const root = await start(scenario, 30_000, 2_400)
    await pidOf(root, name)
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stdout.slice(-2)).toEqual([`${name} cleaned up`, `${name} released`])
    expect(root.stderr).toEqual([])
  })

  test('logs the call that outlasted its grace period', async () => {
    const root = await start('actor', 1_000, 60_000)
    await pidOf(root, 'worker')
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stderr.join('\n')).toMatch(/cut off: a call of \S+#work/)
  })

  test('does not wait out the grace period of a nursery that has closed', async () => {
    const root = await start('stuckAfterNursery', 600_000)
    await pidOf(root, 'root')
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stderr.join('\n')).toContain('cut off: the function given to run()')
  })

  test('forces the end the second time, and logs what was cut off', async () => {
    const root = await start('actor', 600_000, 60_000)
    await pidOf(root, 'worker')
    root.kill('SIGTERM')
    await root.waitForLine('worker stops')
    await delay(SAME_SIGNAL_MS + 50)
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stderr.join('\n')).toMatch(/second signal.*cut off: .*one-shot 'worker'/)
  })
})

describe('SIGTERM to every process', () => {
  test('runs finally and onExit on every level', async () => {
    const root = await start('tree', 30_000)
    await signalAll(root, 'leaf', 'middle')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stdout).toEqual(
      expect.arrayContaining(['leaf cleaned up', 'leaf released', 'middle cleaned up', 'middle released']),
    )
    expect(root.stderr).toEqual([])
  })

  test('stops supervised actors in reverse order, each with its own graceMs', async () => {
    const root = await start('supervised', 1_400, 600)
    await signalAll(root, 'a', 'b', 'c', 'd')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stdout.slice(4)).toEqual(['d released', 'c released', 'b released', 'a released'])
    expect(root.stderr).toEqual([])
  })

  test('ends a spinning child by SIGKILL', async () => {
    const root = await start('spinner', 200)
    await signalAll(root, 'spinner')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stderr.join('\n')).toMatch(/spinner: .*SIGKILL/)
  })
})

test.each([0, deadline(500)])(
  'at SIGTERM with a drain of %i ms, the onExit handlers of the tree have the time of an orderly end',
  async (drainMs) => {
    const root = await start('drained', drainMs, 2_500)
    await pidOf(root, 'worker')
    root.kill('SIGTERM')
    expect(await root.waitForExit()).toEqual(TERMINATED)
    expect(root.stdout.slice(-2)).toEqual(['worker released', 'root released'])
  },
)

test('SIGTERM to one child lets it clean up, and its nursery sees it die', async () => {
  const root = await start('actor', 30_000)
  process.kill(await pidOf(root, 'worker'), 'SIGTERM')
  expect(await root.waitForExit()).toEqual({ code: 1, signal: null })
  expect(root.stdout.slice(-2)).toEqual(['worker cleaned up', 'worker released'])
  expect(root.stderr.join('\n')).toMatch(/ActorDied: .*killed by SIGTERM/)
})

test('a child with its own SIGTERM handler decides when it exits', async () => {
  const root = await startProgram(new URL('../../nursery/fixtures/flushing-program.ts', import.meta.url))
  await root.waitForExit(20_000)
  expect(root.stdout).toEqual(['flushed'])
})

test('a second SIGTERM to one child kills it', async () => {
  const root = await start('actor', 600_000, 60_000)
  const pid = await pidOf(root, 'worker')
  process.kill(pid, 'SIGTERM')
  await root.waitForLine('worker stops')
  process.kill(pid, 'SIGTERM')
  expect(await root.waitForExit()).toEqual({ code: 1, signal: null })
  expect(root.stdout).not.toContain('worker cleaned up')
})

test('code that ignores its cancel is named in one warning, and is still waited for', async () => {
  const warnings = {
    stuckMain: /run\(\) was cancelled .* still waits for the function given to run\(\)/,
    stuckLeave: /left the mesh\) and still waits for the body of a nursery \(ignoreCancel\)/,
    stuckTask: /still waits for task 'ignoreCancel'/,
  }
  await Promise.all(
    Object.entries(warnings).map(async ([scenario, warning]) => {
      const root = await start(scenario)
      await root.waitForLine(warning, 20_000)
      root.endInput()
      expect(await root.waitForExit()).toEqual({ code: 0, signal: null })
      expect(root.stderr).toHaveLength(1)
    }),
  )
})
