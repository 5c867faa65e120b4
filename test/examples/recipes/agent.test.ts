// The promises of docs/recipes/agent.md.
import { expect, onTestFinished, test, vi } from 'vitest'
import { agent } from '../../../examples/recipes/agent/agent.ts'
import { model } from '../../../examples/recipes/agent/model.ts'
import { currentSignal } from '../../../index.ts'
import { checkWorkflows, type FakeClock, fakeClock, openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { deadline } from '../../support/headroom.ts'

const DRAFT = 'Your parcel is late. We have opened a ticket.'
const run = agent.get('ada/1')

/** Runs the agent until one of its two tools has ended. */
async function startMidway(clock: FakeClock, mesh: TestMesh) {
  const log = vi.spyOn(console, 'log').mockImplementation(() => {})
  onTestFinished(() => log.mockRestore())
  model.doGenerateCalls = []
  const replica = await mesh.startActor('a', { modules: [agent] })
  await mesh.actAs('ada', () => run.start('Where is my order 17?'))
  await advanceUntil(clock, 'the tools begin', () => log.mock.calls.length > 0)
  await clock.advance(2_000)
  const called = () => log.mock.calls.map(([name]) => String(name))
  expect(called()).toEqual(['track', 'ticket'])
  const until = (status: string) =>
    advanceUntil(clock, `it is ${status}`, async () => (await mesh.act(() => run.read())).status === status)
  return { replica, calls: log.mock.calls, called, until }
}

test('a crash of the agent repeats only the unfinished tool, and keeps the draft', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const { replica, calls, called, until } = await startMidway(clock, mesh)
  await replica.die()
  const second = await mesh.startActor('b', { modules: [agent] })
  await until('waiting')
  await second.die()
  await mesh.startActor('c', { modules: [agent] })
  expect(await mesh.actAs('ada', () => run.read())).toMatchObject({ shown: { draft: DRAFT } })
  expect(called()).toEqual(['track', 'ticket', 'track'])
  expect(calls[2]).toEqual(calls[0])

  await mesh.actAs('ada', () => run.signal('approve'))
  await until('done')
  expect(calls.slice(3)).toEqual([['send', DRAFT, expect.any(String)]])
  expect(model.doGenerateCalls).toHaveLength(2)
  expect(model.doGenerateCalls[1]!.prompt.at(-1)!.content).toMatchObject([
    { toolName: 'track', output: { value: 'track: ok' } },
    { toolName: 'ticket', output: { value: 'ticket: ok' } },
  ])
})

test('a rejected draft is not sent', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const { called, until } = await startMidway(clock, mesh)
  await until('waiting')
  await mesh.actAs('ada', () => run.signal('reject'))
  await until('done')
  expect(called()).not.toContain('send')
})

test("a cancel ends the agent, although the SDK catches a tool's error", async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const { until } = await startMidway(clock, mesh)
  await mesh.actAs('ada', () => run.cancel())
  expect(await until('cancelled')).toBeLessThan(1_000)
  expect(model.doGenerateCalls).toHaveLength(1)
})

test('under any fault, the agent sends one reply if it succeeds, and none otherwise', async () => {
  const log = vi.spyOn(console, 'log').mockImplementation(() => {})
  onTestFinished(() => log.mockRestore())
  const countKeys = (service: string) =>
    new Set(log.mock.calls.filter(([name]) => name === service).map(([, , key]) => key)).size
  await checkWorkflows({ modules: [agent], timeoutMs: deadline(10_000) }, async (mesh) => {
    // As a real request does, which a cancel can abort after its effect.
    log.mockReset().mockImplementation(() => void currentSignal())
    await mesh.actAs('ada', () => run.start('Where is my order 17?'))
    for await (const { waitingFor } of run.watch()) if (waitingFor?.type === 'signal') await run.signal('approve')
    expect(countKeys('send')).toBe((await run.read()).status === 'done' ? 1 : 0)
    expect(countKeys('ticket')).toBeLessThanOrEqual(1)
  })
})
