import { describe, expect, test } from 'vitest'
import { type ActorOptions, InvalidArgument, joinMesh, openNursery } from '../../../index.ts'
import { MIN_MEMORY_MB } from '../../../nursery/process/limits.ts'
import { MAX_WARM_ACTORS } from '../../../nursery/process/warm-pool.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

describe('misuse is refused by name', () => {
  const refused: [string, ActorOptions, RegExp][] = [
    ['an unknown method', { startMethod: 'fiber' as never }, /startMethod 'fiber'.*process, warm, thread/],
    ['an unknown stdio', { stdio: 'pipe' as never }, /stdio 'pipe'.*inherit, prefix, log/],
    ['stdio of a warm process', { startMethod: 'warm', stdio: 'log' }, /cannot be applied to a warm process/],
    ['limits of a warm process', { startMethod: 'warm', limits: { nice: 1 } }, /cannot be applied to a warm process/],
    ['processor time of a thread', { startMethod: 'thread', limits: { cpuSeconds: 1 } }, /thread has no cpuSeconds/],
    ['too little memory', { limits: { memoryMb: MIN_MEMORY_MB - 1 } }, /memoryMb must be at least 64/],
    ['no memory', { limits: { memoryMb: Number.NaN } }, /memoryMb must be at least 64/],
    ['no time', { limits: { cpuSeconds: 0 } }, /cpuSeconds must be above 0/],
    ['a priority out of range', { limits: { nice: 20 } }, /nice must be a whole number from -20 to 19/],
  ]
  test.each(refused)('%s', async (_, options, words) => {
    await using _mesh = await joinMesh()
    const error = await failureOf(openNursery(async (nursery) => await nursery.startActor('a', options)))
    expect(error).toBeInstanceOf(InvalidArgument)
    expect((error as Error).message).toMatch(words)
  })

  test.each([0, 1.5, MAX_WARM_ACTORS + 1])('a pool of %s', async (warmActors) => {
    await expect(joinMesh({ warmActors })).rejects.toThrow(/warmActors must be a whole number from 1 to 64/)
  })
})
