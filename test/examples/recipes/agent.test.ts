// The promises of docs/recipes/agent.md.
import { expect, test, vi } from 'vitest'
import { agent, tool } from '../../../examples/recipes/agent/agent.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { collect } from '../../features/pages/support.ts'
import { advanceUntil } from '../../support/advance-until.ts'

const QUESTION = 'Where is my parcel?'
const REFUND = 'refund (call-6)'

test("an agent streams its tokens, shares three tools with its tenant's other agents, and asks first", async () => {
  using clock = fakeClock()
  using calls = vi.spyOn(console, 'log').mockImplementation(() => {})
  await using mesh = await openTestMesh({ modules: [agent, tool] })
  const [run, second] = [agent.get('ada/1'), agent.get('ada/2')]
  const tokens = await mesh.actAs('ada', () => collect(run.follow()))
  await mesh.actAs('ada', () => Promise.all([run, second].map((one) => one.start(QUESTION))))
  await advanceUntil(clock, 'the tools begin', () => calls.mock.calls.length > 0)
  await clock.advance(500)
  expect(calls).toHaveBeenCalledTimes(3)

  await mesh.actAs('ada', () => second.cancel())
  await advanceUntil(clock, 'it asks', async () => (await mesh.act(() => run.read())).waitingFor?.name === REFUND)
  expect(await mesh.act(() => second.read())).toMatchObject({ status: 'cancelled' })
  expect(calls.mock.calls.join()).not.toContain('refund')
  await mesh.actAs('ada', () => run.signal(REFUND, true))
  await advanceUntil(clock, 'it ends', tokens.ended)
  expect(await mesh.act(() => run.result())).toBe('I have refunded the order.')
  expect(tokens.seen.map(({ index, value }) => `${index === 0 ? '|' : ''}${String(value)}`).join('')).toBe(
    '|Let me look that up in five places.|The parcel is lost. May I refund the order?|I have refunded the order.',
  )
})
