import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, test } from 'vitest'
import { START_ORDER_MS } from '../../../../durable/workflow/queue/start-sorter.ts'
import { eventually } from '../../../support/eventually.ts'
import { declare, gate, range, serve, withoutAudits } from '../support.ts'
import { sharedStore } from './fixtures/shared-store.ts'

const TENANTS = 10
const ROUNDS = 4

beforeEach(withoutAudits)

test.for([
  ['old', 1, 'leave'],
  ['old', 1, 'die'],
  ['recent', 1, 'die'],
  ['recent', TENANTS, 'leave'],
] as const)("each tenant's %s starts keep their order in %i slots, if the dispatcher must %s", async (choice) => {
  const [age, slots, end] = choice
  const held = gate()
  const ended = range(TENANTS).map((): number[] => [])
  const work = async (tenant: number, round: number) => {
    // Some tenants finish early, so the next dispatcher never sees the starts that the others follow.
    if (tenant % 3 !== 0 || round > 1) await held.pass()
    ended[tenant]!.push(round)
  }
  const job = declare('job', (flow, tenant: number, round: number) => flow.step('work', () => work(tenant, round)), {
    limits: { by: (tenant) => tenant, atOnce: 1, total: { atOnce: slots } },
  })
  const { act, replicas, start } = await serve([job], { store: sharedStore().url })
  for (const round of range(ROUNDS))
    for (const tenant of range(TENANTS)) {
      const run = job.get(`${tenant}/${round}`)
      await act(() => run.start(tenant, round))
      // The next start follows this duplicate, which leaves no row for the next dispatcher.
      if (slots === 1) await act(() => run.start(tenant, round))
    }
  await held.untilArrived(slots)
  if (age === 'old') await delay(START_ORDER_MS)
  await replicas[0]![end]()
  held.open()
  await start('b')
  await eventually('all jobs have ended', () => ended.flat().length >= TENANTS * ROUNDS)
  expect(ended).toEqual(range(TENANTS).map(() => range(ROUNDS)))
})
