// Written entries, because these cases take minutes on real hosts.
import { afterEach, expect, test, vi } from 'vitest'
import { explainActor } from '../../../observe.ts'
import type { HistoryFact } from '../../../node/history/history-entry.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { openStore, readAll, STUDIO } from './support.ts'

useRuntimeDir()
afterEach(() => void vi.restoreAllMocks())

const paris = { name: 'paris', id: '12D3KooWparis' }
const freeze: HistoryFact = { type: 'act', act: 'fault', what: 'freeze', subject: paris, data: { forMs: 1_000 } }
const suspected: HistoryFact = { type: 'suspected', subject: paris }
const refuted: HistoryFact = { type: 'refuted', subject: paris }
const down: HistoryFact = { type: 'down', subject: paris, what: 'dead' }

/** Records each fact at its second. */
async function record(facts: Record<number, HistoryFact>): Promise<void> {
  const { writer } = await openStore()
  const start = Date.now()
  using now = vi.spyOn(Date, 'now')
  for (const [second, fact] of Object.entries(facts)) {
    now.mockReturnValue(start + 1_000 * Number(second))
    writer.record(fact)
  }
}

test.each([
  ['just after it', { 0: freeze, 3: down }, 'act'],
  ['after a long suspicion that began with it', { 0: freeze, 1: suspected, 30: down }, 'act'],
  ['long after it', { 0: freeze, 20: down }, 'down'],
  ['after it had recovered', { 0: freeze, 1: suspected, 2: refuted, 25: suspected, 30: down }, 'down'],
])('a fault and a root that is declared dead %s', async (_, facts, type) => {
  await record(facts)
  expect(await explainActor('paris', STUDIO)).toMatchObject({ cause: { type }, complete: type === 'act' })
})

test('a restart that fails leads to the death before it, and a later failed start does not', async () => {
  const subject = { name: 'clerk', id: '12D3KooWclerk' }
  const failedStart: HistoryFact = { type: 'ended', what: 'failed', subject: { name: 'clerk', id: '' }, why: 'no host' }
  const restarting: HistoryFact = { type: 'restarting', subject, cause: subject.id }
  const kill: HistoryFact = { type: 'act', act: 'fault', what: 'kill', subject }
  await record({ 0: kill, 1: { type: 'ended', subject }, 2: restarting, 3: failedStart, 4: restarting, 5: failedStart })
  expect((await explainActor('clerk', STUDIO)).chain).toMatchObject([{ why: 'no host' }, { subject }, { act: 'fault' }])
  await record({ 60: failedStart })
  expect((await explainActor('clerk', STUDIO)).chain).toMatchObject([{ why: 'no host' }])
})

test("an error's place is the first frame of the program's own code", async () => {
  const error = new Error('late')
  error.stack = [
    'Error: late',
    '    at failAfter (file:///app/node_modules/greenroom/dist/timeouts.js:82:5)',
    '    at process.processTicksAndRejections (node:internal/process/task_queues:104:5)',
    '    at async order (file:///app/shop.js:7:3)',
  ].join('\n')
  ;(await openStore()).writer.causeOf(error)
  expect((await readAll(STUDIO)).entries).toMatchObject([{ type: 'error', data: { place: 'shop.js:7' } }])
})
