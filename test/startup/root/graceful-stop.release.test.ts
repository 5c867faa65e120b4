import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import type { Program } from '../../support/program.ts'
import { TERMINATED, start, pidOf } from './support/stopping-root.ts'

expectNothingLeft()

describe('an actor under a hosting root', () => {
  async function startHost(): Promise<{ host: Program; mesh: string }> {
    const mesh = randomUUID()
    const host = await start('host', 0, 0, mesh)
    await pidOf(host, 'host')
    return { host, mesh }
  }

  test('keeps its grace period when the host gets SIGTERM', async () => {
    const { host, mesh } = await startHost()
    const owner = await start('placed', 30_000, 2_400, mesh)
    process.kill(await pidOf(owner, 'worker'), 'SIGTERM')
    host.kill('SIGTERM')
    expect(await host.waitForExit()).toEqual(TERMINATED)
    expect(await owner.waitForExit()).toEqual({ code: 1, signal: null })
    expect(owner.stdout.slice(-2)).toEqual(['worker cleaned up', 'worker released'])
  })

  test('with graceMs 0 runs onExit at its normal end, and is killed at once when cancelled', async () => {
    const { host, mesh } = await startHost()
    const done = await start('placedDone', 0, 0, mesh)
    expect(await done.waitForExit(20_000)).toEqual({ code: 0, signal: null })
    expect(done.stdout).toContain('worker released')
    const cancelled = await start('placed', 0, 0, mesh)
    await pidOf(cancelled, 'worker')
    cancelled.kill('SIGINT')
    expect(await cancelled.waitForExit()).toEqual({ code: 130, signal: null })
    expect(cancelled.stdout).not.toContain('worker released')
    host.kill('SIGTERM')
    await host.waitForExit()
  })
})
