// Isolated: a process hides its variables for the rest of its life.
import { expect, test } from 'vitest'
import { valueHider } from '../../../deploy/process/hidden-variables.ts'
import type { RunValue, TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import { type Flow, waitForActor } from '../../../index.ts'
import { hideValuesWith } from '../../../node/errors/hidden-values.ts'
import { declare, range, serve, until } from './support.ts'

const VARIABLE = 'tok_5Hq81LmZx93Rw'
hideValuesWith(valueHider([['STRIPE', VARIABLE]]))

async function readValues(): Promise<RunValue[]> {
  const replica = await waitForActor('a')
  const rows = (await replica.call('greenroom#runTree', 'job', '1', true)) as TreeRow[]
  return (await replica.call(
    'greenroom#runValues',
    'job',
    '1',
    rows.flatMap(({ id }) => id ?? []),
  )) as RunValue[]
}

/** Returns what is shown of steps that have these results. */
async function showResults(results: Record<string, unknown>): Promise<RunValue[]> {
  const job = declare('job', async (flow) => {
    for (const [name, result] of Object.entries(results)) await flow.step(name, () => result)
  })
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  await act(() => job.get('1').result())
  return (await act(readValues)).slice(1)
}

test('values hide secrets, also where they are cut, and keep the rest', async () => {
  const values = await showResults({
    fields: { user: { name: 'ada', passwordHash: 'tok_1' }, API_KEY: 'tok_2', inputTokens: 17 },
    headers: [new Map([['Set-Cookie', ['tok_3']]]), [['authorization', 'tok_4']]],
    texts: ['postgres://u:tok_5@db/x', '/a?page=2&access_token=tok_6', 'Bearer tok_7_long', '{"secret":"tok_8"}'],
    getToken: 'tok_9',
    variable: { [VARIABLE]: new Error(VARIABLE), bytes: Buffer.from(VARIABLE) },
    cut: 'x'.repeat(9_990) + VARIABLE + 'x'.repeat(20),
  })
  const shown = values.map(({ text }) => text).join()
  expect(shown).not.toMatch(/tok_|74 6f 6b/)
  for (const kept of ["name: 'ada'", 'inputTokens: 17', '@db/x', 'page=2', '[STRIPE]']) expect(shown).toContain(kept)
})

test('a value of any shape is bounded, and says whether it is cut', async () => {
  const cycle: Record<string, unknown> = {}
  cycle['self'] = cycle
  const values = await showResults({
    cycle,
    getter: new (class {
      get total() {
        return 7
      }
    })(),
    text: 'a='.repeat(400_000),
    list: range(100_000),
    shared: range(19).reduce<unknown>((inner) => [inner, inner, inner], 1),
    deep: range(500).reduce<unknown>((inner) => ({ inner }), 1),
  })
  expect(values.map(({ text, isCut }) => isCut || text)).toEqual([
    '{ self: [circular] }',
    '{ total: 7 }',
    true,
    true,
    true,
    true,
  ])
  expect(Math.max(...values.map(({ text }) => text.length))).toBe(10_000)
})

test('each receive shows its own signal, also one from before a restart', async () => {
  const job = declare('job', async (flow: Flow, round: number): Promise<void> => {
    await flow.receive('vote')
    if (round === 1) return await flow.restart(2)
    await flow.receive(['veto', 'vote'])
    await flow.receive('end')
  })
  const { act } = await serve([job])
  for (const vote of 'abcde') await act(() => job.get('1').signal('vote', vote))
  await act(() => job.get('1').start(1))
  await act(() => until(job.get('1'), 'waiting'))
  expect((await act(readValues)).map(({ text }) => text)).toEqual(['[ 2 ]', "'b'", "'c'", "[ 'd', 'e' ]"])
})

test('after a retry, the tree has the new signals and results, and its nursery is open again', async () => {
  const child = declare('child', (flow, vote: unknown) =>
    vote === 'bad' ? Promise.reject(new Error('bad')) : flow.receive('go'),
  )
  const job = declare('job', async (flow) => {
    const vote = await flow.receive('vote')
    await flow.call('count', child, await flow.step('echo', () => vote))
  })
  const { act } = await serve([job, child])
  await act(async () => {
    for (const vote of ['bad', 'good']) await job.get('1').signal('vote', vote)
    await job.get('1').start()
    await until(job.get('1'), 'failed')
    await job.get('1').retry({ from: 'vote' })
    await until(child.get('1/job::count#1/count'), 'waiting')
    expect((await readValues()).map(({ text }) => text)).toEqual(['[]', "'good'", "'good'"])
    const rows = (await (await waitForActor('a')).call('greenroom#runTree', 'job', '1', true)) as TreeRow[]
    expect(rows.slice(1).map(({ name, status = '' }) => `${name} ${status}`.trim())).toEqual([
      'retried --from "vote"',
      'vote done',
      'echo done',
      'count running',
      'count waiting',
      'go waiting',
    ])
  })
})
