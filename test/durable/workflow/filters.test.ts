import { expect, test } from 'vitest'
import { InvalidArgument, waitForActor } from '../../../index.ts'
import { openService } from '../../features/pages/support.ts'
import { declare, serve, until } from './support.ts'

const approval = declare('approval', (flow) => flow.receive('ok'), { limits: { atOnce: 5 }, allow: () => true })

test('a filter that a slip would widen is refused by callers and pages, and changes no run', async () => {
  const { mesh, act } = await serve([approval])
  await act(() => approval.get('acme/1').start())
  await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call approval#*'] }) })
  using page = await service.join('ada')
  const ofPage = page.entities('approval')
  const slips = [
    { prefix: undefined },
    { prefix: null, where: { status: 'waiting' } },
    ...[null, () => false, new Map([['user', 'bob']]), Promise.resolve({})].map((where) => ({
      prefix: 'a',
      where,
    })),
    Promise.resolve({ prefix: 'other/' }),
  ] as never[]
  for (const slip of slips) {
    const lists = [approval, ofPage].map((runs) => async () => await Array.fromAsync<unknown>(runs.list(slip)))
    const counts = [approval, ofPage].map((runs) => () => runs.count(slip))
    for (const attempt of [...lists, ...counts, () => approval.cancel(slip), () => approval.retry(slip)])
      await expect(act<unknown>(attempt)).rejects.toThrow(InvalidArgument)
  }
  await expect(act(() => approval.cancel({ prefix: 'a', where: undefined }))).rejects.toThrow(InvalidArgument)
  for (const slip of [
    { prefix: 'acme/', key: undefined },
    { all: true, prefix: undefined },
  ])
    await expect(act(() => approval.erase(slip as never))).rejects.toThrow(InvalidArgument)
  await act(() => until(approval.get('acme/1'), 'waiting'))

  // A caller may send an undefined prefix.
  const sent = { prefix: undefined, where: { status: 'waiting' }, count: true }
  expect(
    await act(async () => await Array.fromAsync((await waitForActor('a')).stream('approval#$list', sent))),
  ).toEqual([1])
})

test("'not' on the status finds neither queues nor keys that were never started", async () => {
  const { act } = await serve([approval])
  await act(async () => {
    await approval.get('early').signal('ok')
    await approval.get('open').start()
    await until(approval.get('open'), 'waiting')
    expect(await approval.cancel({ where: { status: { not: 'done' } } })).toMatchObject({ total: 1, changed: 1 })
  })
})
