// With no option, a name has one holder: in a partition, while machines come and go, and until somebody resets.
import { describe, expect, onTestFinished, test } from 'vitest'
import { RESET_ARBITER } from '../../../discovery/shell/builtins.ts'
import {
  claim,
  currentActor,
  expose,
  FencedOut,
  type FencingToken,
  openNursery,
  runOnArbiter,
  singleton,
  sleep,
} from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { discovery } from '../../../observe.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { cutOff, fakeClock, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

expectNothingLeft()

type Work = (held: { readonly token: FencingToken }) => Promise<void>

const TOOLS = {
  singleton: async (work: Work) => await singleton('job', work),
  runOnArbiter: async (work: Work) => await runOnArbiter(work),
  async claim(work: Work) {
    for (;;) {
      await using lock = await claim('job')
      await lock.run(() => work(lock)).catch((error: unknown) => error instanceof FencedOut || Promise.reject(error))
    }
  },
}

export async function claimAtOnce(): Promise<void> {
  await claim('job', { wait: false })
}
const claims = expose(import.meta, { claimAtOnce }, 'one-holder')

/** Sees the work from outside the mesh. */
function openWitness() {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  const witness = { lines, working: new Set<string>(), most: 0, tokens: [] as string[] }
  const work: Work = async ({ token }) => {
    const { name } = currentActor()
    witness.working.add(name)
    witness.most = Math.max(witness.most, witness.working.size)
    witness.tokens.push(token.order)
    await sleep(Infinity).finally(() => witness.working.delete(name))
  }
  return Object.assign(witness, { work })
}

async function startRoots(mesh: TestMesh, ...names: string[]): Promise<TestActor[]> {
  return await Array.fromAsync(names, async (name) => await mesh.startActor(name))
}

async function electorsOf(actor: Pick<TestMesh, 'act'>): Promise<string[]> {
  const { election } = await actor.act(() => discovery.snapshot())
  return election.electors!.map(({ name }) => name).toSorted()
}

describe.each(['singleton', 'claim', 'runOnArbiter'] as const)('the work of %s', (tool) => {
  test('moves to the majority when the arbiter is cut off, and stays there when it returns', async () => {
    const witness = openWitness()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    void failureOf(mesh.act(() => TOOLS[tool](witness.work)))
    const others = await startRoots(mesh, 'a', 'b')
    for (const root of others) void failureOf(root.act(() => TOOLS[tool](witness.work)))
    await advanceUntil(clock, 'all three are electors', async () => (await electorsOf(others[0]!)).length === 3)
    await clock.advance(1_000)
    expect([...witness.working]).toEqual(['test'])
    {
      using _partition = cutOff(...others)
      await advanceUntil(clock, 'it has moved', () => witness.tokens.length === 2)
      const text = /1 of 3 electors answers; '[ab]' and '[ab]' are missing.*greenroom arbiter --reset/
      await advanceUntil(clock, 'the minority says why it waits', () => witness.lines.some((line) => text.test(line)))
    }
    await advanceUntil(clock, 'all are electors again', async () => (await electorsOf(others[0]!)).length === 3)
    await clock.advance(10_000)
    expect(witness).toMatchObject({ most: 1, tokens: witness.tokens.toSorted().slice(0, 2) })
    expect(witness.working.size).toBe(1)
  })
})

describe('the roll', () => {
  test('has one, three or five seats, and follows roots that leave or die at any pace', async () => {
    const witness = openWitness()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    void failureOf(mesh.act(() => TOOLS.singleton(witness.work)))
    const settlesAt = async (...names: string[]) =>
      await advanceUntil(clock, `it is ${names.join()}`, async () => (await electorsOf(mesh)).join() === names.join())
    const [a, b, c, d, e] = await startRoots(mesh, 'a', 'b', 'c', 'd', 'e')
    await settlesAt('a', 'b', 'c', 'd', 'test')
    await Promise.all([a!.leave(), b!.leave(), c!.leave()])
    await settlesAt('d', 'e', 'test')
    await advanceUntil(clock, 'both are dead', Promise.all([d!.die(), e!.die()]))
    await settlesAt('test')
    await clock.advance(10_000)
    expect(witness.tokens).toHaveLength(1)
    expect(witness.working.size).toBe(1)
  })
})

describe('a side without a majority', () => {
  test('tells a child who is missing, and goes on after a reset, which a side with an arbiter refuses', async () => {
    const witness = openWitness()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const [lonely] = await startRoots(mesh, 'lonely')
    const reset = async () =>
      await lonely!.act(() => ask(currentRuntime().rpc.portal(currentRuntime().self), RESET_ARBITER))
    expect(await failureOf(reset())).toMatchObject({ cause: { code: 'ARBITER_EXISTS' } })
    using _partition = cutOff(lonely!)
    await advanceUntil(clock, 'it has no arbiter', () => lonely!.act(() => discovery.snapshot().arbiter === null))
    const inChild = () =>
      openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [claims] })
        const failure = await failureOf(child.run(claimAtOnce))
        nursery.cancel()
        expect(String(failure)).toMatch(/0 of 1 elector answer.*'test' is missing.*greenroom arbiter --reset/)
      })
    await advanceUntil(clock, 'the child gives up', lonely!.act(inChild))
    void failureOf(lonely!.act(() => TOOLS.singleton(witness.work)))
    await reset()
    await advanceUntil(clock, 'it works', () => witness.working.has('lonely'))
    expect(witness.lines).toContainEqual(expect.stringMatching(/ERROR.*electors were reset/))
  })

  test('goes on by itself with resetAfterMs, and the higher token stays when the sides meet', async () => {
    const witness = openWitness()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ arbiter: { resetAfterMs: 3_000 } })
    void failureOf(mesh.act(() => TOOLS.singleton(witness.work)))
    const [, , c, d] = await startRoots(mesh, 'a', 'b', 'c', 'd')
    for (const root of [c!, d!]) void failureOf(root.act(() => TOOLS.singleton(witness.work)))
    {
      using _partition = cutOff(c!, d!)
      await advanceUntil(clock, 'both sides work', () => witness.working.size === 2)
    }
    await advanceUntil(clock, 'one is left', () => witness.working.size === 1)
    await advanceUntil(clock, 'all are electors again', async () => (await electorsOf(mesh)).length === 5)
    expect(witness.working.has('test')).toBe(false)
    expect(witness.lines.filter((line) => line.includes('electors were reset'))).toHaveLength(1)
  })
})
