import { expect, test } from 'vitest'
import type { Flow, FlowNursery } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { declare, gate, range, serve, until } from './support.ts'

const MINUTE = 60_000
const codeOf = (error: { code?: string; name: string }) => error.code ?? error.name

const nap = declare('nap', async (flow, minutes: number, fails?: boolean) => {
  await flow.sleep('nap', minutes * MINUTE)
  if (fails) throw new RangeError('no')
  return minutes
})

/** Runs a function whose only slot is taken from its first wait until half an hour later. It gets the signal 'go' meanwhile. */
async function whileQueued(fn: (flow: Flow) => Promise<unknown>, signalMinute = 2) {
  using clock = fakeClock()
  const held = gate()
  const job = declare('job', (flow) => (flow.key === 'slow' ? flow.step('slow', () => held.pass()) : fn(flow)), {
    limits: { atOnce: 1 },
  })
  const { act } = await serve([job, nap])
  return await act(async () => {
    await job.get('1').start()
    await until(job.get('1'), 'waiting')
    await job.get('slow').start()
    await held.untilArrived()
    await clock.advance(signalMinute * MINUTE)
    await job.get('1').signal('go', 'answer')
    await clock.advance((30 - signalMinute) * MINUTE)
    held.open()
    return await job.get('1').result().catch(codeOf)
  })
}

test.each([
  ['in time counts', 9, ['answer', 'DEADLINE_EXCEEDED']],
  ['too late is left to the next receive', 11, ['DEADLINE_EXCEEDED', 'answer']],
])('a signal for a queued run that comes %s', async (_, minute, received) => {
  const receiveTwice = async (flow: Flow) => [
    await flow.receive('go', { timeoutMs: 10 * MINUTE }).catch(codeOf),
    await flow.receive('go', { timeoutMs: 0 }).catch(codeOf),
  ]
  expect(await whileQueued(receiveTwice, minute)).toEqual(received)
})

test.each<[string, number, (flow: Flow) => unknown, unknown]>([
  ['succeeds if its child has ended in time', 1, () => {}, { child: 1 }],
  ['succeeds if its last wait has ended in time too', 1, (flow) => flow.receive('go'), { child: 1 }],
  ['times out if its child has not', 11, () => {}, 'DEADLINE_EXCEEDED'],
  ['times out if its wait has not', 1, (flow) => flow.sleep('long', 11 * MINUTE), 'DEADLINE_EXCEEDED'],
  [
    'times out if its block has more to do',
    1,
    (flow) => flow.receive('go').then(() => flow.step('more', () => {})),
    'DEADLINE_EXCEEDED',
  ],
])('the nursery of a queued run %s', async (_, minutes, rest, outcome) => {
  const open = (flow: Flow) =>
    flow.nursery('n', (nursery) => nursery.start('child', nap, minutes).then(() => rest(flow)), {
      timeoutMs: 10 * MINUTE,
    })
  expect(await whileQueued(open)).toEqual(outcome)
})

test.each([
  { minutes: [1, 2], outcome: { 1: 1, 2: 2 } },
  { minutes: [1, 12], outcome: 'DEADLINE_EXCEEDED' },
  { minutes: [1, 40], first: true, outcome: { 1: 1 } },
  { minutes: [11, 40], first: true, outcome: 'DEADLINE_EXCEEDED' },
  { minutes: [1, 40], fails: true, outcome: 'RangeError' },
])(
  'a nursery whose replica was down goes by when its children ended: %j',
  async ({ minutes, first, fails, outcome }) => {
    using clock = fakeClock()
    const startAll = async (nursery: FlowNursery) => {
      for (const one of minutes) await nursery.start(`${one}`, nap, one, fails)
    }
    const job = declare('job', (flow) => flow.nursery('n', startAll, { timeoutMs: 10 * MINUTE, first }))
    const { act, mesh, replicas, start } = await serve([job])
    await mesh.startActor('naps', { modules: [nap] })
    await act(() => job.get('1').start())
    for (const one of minutes) await act(() => until(nap.get(`1/job::n#1/${one}`), 'waiting'))
    await replicas[0]!.leave()
    await clock.advance(30 * MINUTE)
    await start('b')
    expect(await act(() => job.get('1').result().catch(codeOf))).toEqual(outcome)
  },
)

test('a run gets the signals that it waits for among hundreds of unread names', async () => {
  const job = declare('job', async (flow) => {
    for (const i of range(300)) await flow.receive(`job ${i}`)
    return 'all'
  })
  const { act } = await serve([job])
  const run = job.get('1')
  await act(() => run.start())
  await act(() => Promise.all(range(300).map((i) => run.signal(`job ${299 - i}`))))
  expect(await act(() => run.result())).toBe('all')
})
