import { describe, expect, test } from 'vitest'
import { joinMesh, type StackPolicy, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { type OutOfTune, raise } from '../../nursery/fixtures/failing.ts'
import { RAISED_THERE, remoteError } from './support/remote-error.ts'

useRuntimeDir()
expectNothingLeft()

const program = new URL('../../nursery/fixtures/failing.ts', import.meta.url)

describe('with another tree of the mesh', () => {
  test.each<[StackPolicy, boolean]>([
    ['tree', false],
    ['mesh', true],
    ['none', false],
  ])("stacks: '%s' of a root and its child are seen by others: %s", async (stacks, seen) => {
    await using other = await startProgram(program, { args: ['test', 'other', stacks] })
    await other.waitForLine(/^up/)
    await using mesh = await joinMesh({ mesh: 'test', name: 'root' })
    expect(mesh.actor.name).toBe('root')
    for (const name of ['other', 'other.child']) {
      await using portal = await waitForActor(name)
      const error = await remoteError(portal.run(raise, 'registered'))
      expect(error.remoteStack.includes(RAISED_THERE)).toBe(seen)
      const { cause } = error as { cause: OutOfTune }
      expect(cause).toMatchObject({ cents: 30 })
      expect(error.remoteStack === '').toBe(!seen)
      expect(cause.stack).toContain(
        seen ? RAISED_THERE : `OutOfTune: 30 cents off\n    at actor ${name} (${portal.id.slice(-8)})`,
      )
    }
    other.kill('SIGTERM')
    expect((await other.waitForExit()).code).toBe(143)
  })
})
