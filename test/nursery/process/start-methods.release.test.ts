import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { ActorDied, findActors, joinMesh, openNursery, watchActors } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { warmedUp } from '../../support/warmed-up.ts'
import { GRACE_MS, methods, spin } from '../fixtures/start-methods.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const modules = [methods]

test.each(['process', 'warm', 'thread'] as const)(
  'an actor whose start is cancelled after it registered leaves the registry: %s',
  async (startMethod) => {
    await using _mesh = await joinMesh({ startMethod, warmActors: 1 })
    for (let round = 0; round < 5; round++) {
      await openNursery(async (nursery) => {
        nursery.start(async () => {
          for await (const { type } of watchActors('known')) if (type === 'up') nursery.cancel()
        })
        await nursery.startActor('known')
      })
      expect(findActors('known')).toEqual([])
      if (startMethod === 'warm') await warmedUp(1)
    }
  },
)

describe('limits', () => {
  test('a process that is over its processor time dies with an error that says so, also when it is busy', async () => {
    await using _mesh = await joinMesh()
    const error = await failureOf(
      openNursery(async (nursery) => {
        const portal = await nursery.startActor('busy', { modules, limits: { cpuSeconds: 1 } })
        await portal.run(spin)
      }),
    )
    expect(error).toBeInstanceOf(ActorDied)
    expect((error as Error).message).toMatch(/busy .* it exceeded its limit of 1 s of CPU time/)
  })
})

describe('the output of an actor', () => {
  test.each(['process', 'thread'])('arrives in full before its nursery ends: %s', async (method) => {
    await using program = await startProgram(new URL('../fixtures/start-methods.ts', import.meta.url), {
      args: [method, 'prefix', '100', '20000'],
    })
    expect((await program.waitForExit(20_000)).code).toBe(0)
    const said = program.stdout.filter((line) => line === `[speaker] ${'x'.repeat(100)}`)
    expect(said).toHaveLength(20_001)
    expect(program.stdout.at(-1)).toBe('the nursery has ended')
  })

  test.each(['inherit', 'prefix'])('arrives in full at a slow reader, with stdio %s', async (stdio) => {
    const goOn = join(runtime.path, 'go on')
    const reader = `{ while [ ! -e '${goOn}' ]; do sleep 0.05; done; cat; }`
    await using program = await startProgram(new URL('../fixtures/start-methods.ts', import.meta.url), {
      args: ['process', stdio, '100', '20000'],
      command: ['sh', '-c', `"$@" | ${reader}`, 'sh'],
    })
    await program.waitForLine('to stderr')
    // time enough for force
    await delay(2 * GRACE_MS)
    expect(program.stdout).toEqual([])
    writeFileSync(goOn, '')
    expect((await program.waitForExit(20_000)).code).toBe(0)
    expect(program.stdout.filter((line) => line.endsWith('x'.repeat(100)))).toHaveLength(
      20_001 - Number(stdio === 'inherit'),
    )
    expect(program.stdout.at(-1)).toMatch(/the nursery has ended$/)
  })
})
