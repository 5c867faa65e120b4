import { describe, expect, onTestFinished, test } from 'vitest'
import { currentActor, expose, InvalidArgument, openNursery, run, singleton, sleep } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { cutOff, fakeClock, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

/** Who is at work now, and the most that ever were. */
const witness = { working: new Set<string>(), most: 0 }

export async function lead(replicas?: number): Promise<void> {
  const { name } = currentActor()
  const work = async (): Promise<void> => {
    witness.working.add(name)
    witness.most = Math.max(witness.most, witness.working.size)
    await sleep(Infinity).finally(() => witness.working.delete(name))
  }
  await singleton('job', work, replicas === undefined ? {} : { replicas })
}
const jobs = expose(import.meta, { lead }, 'replica-jobs')

function watchLog(): string[] {
  witness.most = 0
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  return lines
}

async function startCallers(mesh: TestMesh, numbers: Record<string, number | undefined>): Promise<TestActor[]> {
  const actors = await Array.fromAsync(Object.keys(numbers), async (name) => await mesh.startActor(name))
  for (const actor of actors) void failureOf(actor.act(() => lead(numbers[actor.name])))
  return actors
}

describe('a singleton with replicas', () => {
  test('passes on within a second when its holder leaves, also among children of an arbiter that leaves', async () => {
    watchLog()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'children', arbiter: { quorum: ['a', 'b', 'c'] } })
    const roots = await Array.fromAsync(['a', 'b', 'c'], async (name) => await mesh.startActor(name))
    for (const root of roots) {
      const leadInChild = () =>
        openNursery(async (nursery) => {
          const child = await nursery.startActor(`${root.name}'s child`, { modules: [jobs] })
          await child.run(lead, 3)
        })
      void failureOf(root.act(leadInChild))
    }
    await advanceUntil(clock, 'one works', () => witness.working.size === 1)
    const [first] = witness.working
    const leaving = roots.find(({ name }) => first!.startsWith(name))!.leave()
    await advanceUntil(clock, 'another works', () => witness.working.size === 1 && !witness.working.has(first!), 1_000)
    await advanceUntil(clock, 'it has left', leaving)
    expect(witness.most).toBe(1)
  })

  test('runs again at once after its only caller has released it', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const once = () => mesh.act(() => singleton('job', () => {}, { replicas: 1 }))
    await advanceUntil(clock, 'it has run', once())
    expect(await advanceUntil(clock, 'it has run again', once())).toBeLessThan(1_000)
  })

  test('counts an actor once, however often it calls', async () => {
    const lines = watchLog()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    for (let calls = 0; calls < 3; calls++) void failureOf(mesh.act(() => lead(3)))
    await clock.advance(20_000)
    expect(witness.most).toBe(0)
    expect(lines).toContainEqual(expect.stringContaining('1 of its 3 replicas'))
  })

  test.each([
    [5, 'has 5'],
    [undefined, 'has none'],
  ])('names a caller whose number is %s', async (number, words) => {
    const lines = watchLog()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    await startCallers(mesh, { a: 3, b: 3, odd: number })
    await advanceUntil(clock, 'it is named', () =>
      lines.some((line) => / but odd \(/.test(line) && line.includes(words)),
    )
    await advanceUntil(clock, 'one works', () => witness.working.size === 1)
    expect(witness.most).toBe(1)
  })

  test('has one holder also where both sides of a partition have an arbiter', async () => {
    const lines = watchLog()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ arbiter: { resetAfterMs: 2_000 } })
    const actors = await startCallers(mesh, { a: 3, b: 3, c: 3 })
    await advanceUntil(clock, 'one works', () => witness.working.size === 1)
    expect(lines).toEqual([])
    const holder = actors.find(({ name }) => witness.working.has(name))!
    using _partition = cutOff(holder)
    await advanceUntil(clock, 'another works', () => witness.working.size === 1 && !witness.working.has(holder.name))
    await advanceUntil(clock, 'it warns', () => lines.some((line) => /'job'.* 1 of its 3 replicas/.test(line)))
    await clock.advance(15_000)
    expect(witness.most).toBe(1)
    expect(lines.filter((line) => line.includes('replicas'))).toEqual([expect.stringContaining(` ${holder.name} (`)])
  })

  test.each([0, 2.5, 101, '3'])('refuses the number %j', async (replicas) => {
    await run(async () => {
      await expect(lead(replicas as number)).rejects.toBeInstanceOf(InvalidArgument)
    })
  })
})
