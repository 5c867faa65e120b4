import { expect, onTestFinished, test } from 'vitest'
import type { Flow } from '../../../../index.ts'
import { startPostgres, whyNoPostgres } from '../../../support/postgres.ts'
import { newFile } from '../../store/support.ts'
import { declare, range, serve, until } from '../support.ts'
import { unrepaired } from './fixtures/unrepaired-store.ts'

async function newDatabase(): Promise<string> {
  const postgres = await startPostgres({ fsync: false })
  onTestFinished(async () => await postgres[Symbol.asyncDispose]())
  return postgres.url
}

const fn = (flow: Flow) => flow.step('work', () => flow.key)

test.for(['SQLite', 'PostgreSQL'])('a queue on %s goes on while its runs lack new fields', async (name, { skip }) => {
  skip(name === 'PostgreSQL' && whyNoPostgres() !== undefined, whyNoPostgres())
  const store = unrepaired(name === 'SQLite' ? `sqlite:${newFile()}` : await newDatabase())
  const limits = { atOnce: 1 }
  const job = declare('job', fn, { limits })
  const { act, replicas, start } = await serve([job], { store })
  await act(() => job.pause())
  await act(() => Promise.all(range(1_100).map((i) => job.get(`${i}`).start())))
  await replicas[0]!.leave()
  declare('job', fn, { limits, fields: () => ({ isNew: true }) })
  await start('b')
  await act(() => job.resume())
  expect(await act(() => until(job.get('9'), 'done'))).toMatchObject({ result: '9' })
})
