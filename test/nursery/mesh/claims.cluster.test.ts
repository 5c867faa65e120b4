import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { processId, take } from '../fixtures/claiming.ts'
import { inMesh, startRoot } from './support/claimants.ts'

useRuntimeDir()
expectNothingLeft()

async function millisecondsOf(work: Promise<unknown>): Promise<number> {
  const from = performance.now()
  await work
  return performance.now() - from
}

describe('a claim', () => {
  test('passes to the next in line within two seconds when its root is killed', () =>
    inMesh(async () => {
      const king = await startRoot('king')
      const heir = await startRoot('heir')
      const first = await king.portal.run(take, 'crown')
      await expect(heir.portal.run(take, 'crown', false)).rejects.toThrow(/held by king/)
      const waiting = heir.portal.run(take, 'crown')
      king.program.kill('SIGKILL')
      expect(await millisecondsOf(waiting)).toBeLessThan(deadline(2_000))
      expect((await waiting) > first).toBe(true)
    }))

  test('passes to the next in line within a second when a child that holds it is killed', () =>
    inMesh(async () => {
      const king = await startRoot('king', 'prince')
      const heir = await startRoot('heir')
      await king.child.run(take, 'crown')
      const waiting = heir.portal.run(take, 'crown')
      process.kill(await king.child.run(processId), 'SIGKILL')
      expect(await millisecondsOf(waiting)).toBeLessThan(deadline(1_000))
    }))
})
