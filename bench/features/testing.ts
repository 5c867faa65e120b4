// The test mesh, the fake clock and the check of workflows.
import { checkWorkflows, fakeClock, openTestMesh } from '../../testing/index.ts'
import { approval, parts, remind, sales, ticker } from './parts.ts'
import { each, range, row, SCALE } from './row.ts'

async function openAndClose(): Promise<void> {
  await using mesh = await openTestMesh({ modules: [sales] })
  for (const n of range(SCALE)) await mesh.startActor(`root-${n}`, { modules: [parts] })
}

async function passTime(): Promise<void> {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules: [sales, ticker] })
  await mesh.act(async () => {
    await row('advance an empty month', () => clock.advance(30 * 86_400_000 * SCALE))
    await each(100 * SCALE, (n) => sales.get(`k${n}`).run(remind, 1_000 * (n + 1)))
    await row('advance past 100 timers', () => clock.advance(86_400_000))
    await ticker.get('one').start(30 * SCALE)
    await row('advance past 30 sleeps of a run', () => clock.advance(86_400_000))
  })
}

async function play(): Promise<void> {
  await approval.get('one').start(SCALE, 0)
  await Promise.allSettled([approval.get('one').result()])
}

await row('test mesh with 1 more root', openAndClose, 3)
await passTime()
await row('checkWorkflows, 1 step', () => checkWorkflows({ modules: [approval] }, play))
