// Signals, lists and the commands of workflows, on SQLite.
import * as g from '../../index.ts'
import { eventually } from '../../testing/index.ts'
import { approval, parent } from './parts.ts'
import { command, each, MESH, range, row, SCALE } from './row.ts'

const [RUNS, SIGNALS, CHILDREN] = [500 * SCALE, 100 * SCALE, 100 * SCALE]

async function untilWaiting(count: number): Promise<void> {
  while ((await approval.count({ where: { status: 'waiting' } })) < count) await g.sleep(100)
}

async function manyRuns(): Promise<void> {
  await row('start 500 runs that wait', async () => {
    await approval.startMany(range(RUNS).map((n) => [`run-${n}`, 2, 2] as const))
    await untilWaiting(RUNS)
  })
  await row('list all runs', () => Array.fromAsync(approval.list()), 2)
  await row('list 50 newest', () => Array.fromAsync(approval.list({ orderBy: { startedAt: 'desc' }, limit: 50 })), 10)
  await row('signal each', () => each(RUNS, (n) => approval.get(`run-${n}`).signal('approve')))
  await untilWaiting(RUNS)
  for (const line of ['runs', 'runs approval', 'runs check bench/features/parts.ts', 'doctor'])
    await row(`greenroom ${line}`, () => command(line))
  await row('cancel all', async () => {
    await approval.cancel({ prefix: 'run-' })
    while ((await approval.count({ where: { status: 'cancelled' } })) < RUNS) await g.sleep(100)
  })
}

async function largeRuns(): Promise<void> {
  const [talk, early, tree] = [approval.get('talk'), approval.get('early'), parent.get('tree')]
  await talk.start(0, SIGNALS)
  await row('100 signals to one run, in turn', async () => {
    for (const _ of range(SIGNALS)) await talk.signal('approve')
    await talk.result()
  })
  await row('100 signals before the start', async () => {
    await each(SIGNALS, () => early.signal('approve'))
    await early.start(0, SIGNALS)
    await early.result()
  })
  await row('start 100 children', async () => {
    await tree.start(CHILDREN)
    await untilWaiting(CHILDREN)
  })
  await row('greenroom runs show, 100 children', () => command('runs show parent tree'))
  await row('cancel their parent', async () => {
    await tree.cancel()
    await eventually('the end', async () => (await tree.read()).status === 'cancelled', 60_000)
  })
}

await g.run(
  async () => {
    await manyRuns()
    await largeRuns()
  },
  { ...MESH, modules: [approval, parent] },
)
