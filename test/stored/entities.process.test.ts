import { hash } from 'node:crypto'
import { expect, test } from 'vitest'
import { openTestMesh } from '../../testing/index.ts'
import { greenroom } from '../cli/support/greenroom.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { accounts, clocks, crates, deposit, forward, KINDS, papers, update } from './fixtures/entities.ts'
import { isSince, RICH_VALUE } from './fixtures/era.ts'
import { readRecording, releasesSince } from './support/recordings.ts'
import { storesSince, useStores } from './support/use-stores.ts'

const restore = useStores()
expectNothingLeft()

const patiently = { timeout: deadline(45_000), interval: 100 }

test.for(storesSince('0.3.0'))('the entities of %s in %s are whole', async ([release, form], context) => {
  const store = await restore(release, form, context)
  const hasRetries = isSince(release, '0.4.0')
  const ticks = hasRetries ? ((await show(store, 'clock', 'all')).state as number[]) : []
  const openedAt = Date.now()
  await using mesh = await openTestMesh({ store, modules: KINDS, logLevel: 'error' })
  await mesh.act(async () => {
    await expectStates()
    await expectReceipts()
    await expectFailingWorkRuns()
    await expectQueries()
    if (hasRetries) await expectParkedWorkWaits(store)
    // An export leaves out a schedule's progress.
    if (hasRetries && form !== 'export') await expectScheduleGoesOn(ticks, openedAt)
  })
  expect(await show(store, 'account', 'ada')).toMatchObject({ timers: [{ name: 'distant' }] })
})

test.for(releasesSince('0.3.0'))('this build exports the store of %s as that release did', async (release, context) => {
  const store = await restore(release, 'sqlite', context)
  const { stdout } = await greenroom('entities', 'export', '-', '--store', store)
  expect(stdout).toBe(readRecording(release, 'export.jsonl').trimEnd())
})

async function expectStates(): Promise<void> {
  expect(await accounts.get('ada').read()).toMatchObject({ cents: 5, rich: RICH_VALUE })
  expect(await Array.fromAsync(papers.list())).toMatchObject([{ key: '007\0é', state: ['signed', 'second migration'] }])
}

async function expectReceipts(): Promise<void> {
  expect(await accounts.get('ada').with({ id: 'order-1' }).run(deposit, 5)).toBe(5)
  // The inner call must get the id that it had in the release, or it would commit twice.
  expect(await accounts.get('ada').with({ id: 'transfer-1' }).run(forward, 'eve', 7)).toBe(7)
}

async function expectFailingWorkRuns(): Promise<void> {
  await expect.poll(notes, patiently).toEqual(['failing timer', 'failing send'])
}

async function expectParkedWorkWaits(store: string): Promise<void> {
  for (const key of ['ada', 'bob'])
    expect(await greenroom('entities', 'retry', 'account', key, '--store', store)).toMatchObject({ code: 0 })
  await expect.poll(notes, patiently).toEqual(['failing timer', 'parked timer', 'failing send', 'parked send'])
}

/** One run stands for the times that were missed, and only the schedule's stored row knows of those. */
async function expectScheduleGoesOn(before: readonly number[], openedAt: number): Promise<void> {
  await expect.poll(async () => (await clocks.get('all').read()).at(-1), patiently).toBeGreaterThan(openedAt)
  const ticks = await clocks.get('all').read()
  expect(ticks.slice(0, before.length)).toEqual(before)
  expect(ticks[before.length]).toBeLessThan(openedAt)
  expect(new Set(ticks).size).toBe(ticks.length)
}

async function expectQueries(): Promise<void> {
  const find = (query: Parameters<typeof crates.list>[0]) => Array.fromAsync(crates.list(query), ({ key }) => key)
  expect(await find({ where: { city: 'Oslo' }, orderBy: { kilos: 'desc' } })).toEqual(['b', 'a'])
  expect(await find({ where: { dueAt: { gt: new Date(1e12) } } })).toEqual(['c'])
  expect(await find({ where: { isPaid: true, dueAt: null } })).toEqual(['b'])
  // An index of whole texts, as 0.5.0 has built in PostgreSQL, cannot hold this one.
  const city = Array.from({ length: 100 }, (_, at) => hash('sha256', String(at))).join('')
  await crates.get('c').run(update, { city })
  await expect.poll(() => find({ where: { city } }), patiently).toEqual(['c'])
}

async function notes(): Promise<string[]> {
  return [...(await accounts.get('ada').read()).notes, ...(await accounts.get('bob').read()).notes]
}

async function show(store: string, kind: string, key: string): Promise<{ state: unknown }> {
  const { stdout } = await greenroom('entities', 'show', kind, key, '--store', store, '--json')
  return JSON.parse(stdout) as { state: unknown }
}
