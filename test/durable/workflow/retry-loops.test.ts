// A retry after a fix that lets a loop call its steps more often.
import { expect, test } from 'vitest'
import { refusalOf, startAndFail, world } from './retry-support.ts'
import { declare, serve } from './support.ts'

const CUSTOMERS = ['a', 'b', 'c', 'd', 'e']

/** Fails a run whose code has a bug for one customer, and then fixes that. */
async function failAndFix(customer: string, { names = ['charge'], workers = 1, goesOn = true }) {
  const { step, bug, broken, done } = world(customer)
  const job = declare('job', async (flow) => {
    const [customers, skipped] = [CUSTOMERS.values(), [] as string[]]
    const worker = async () => {
      for (const one of customers)
        try {
          bug(one)
          for (const name of names) await step(flow, name, one).catch(String)
        } catch (error) {
          if (!goesOn) throw error
          skipped.push(one)
        }
    }
    await Promise.all(Array.from({ length: workers }, worker))
    if (skipped.length > 0) throw new Error('some were skipped')
  })
  const { act, log } = await serve([job])
  await act(() => startAndFail(job.get('1')))
  broken.clear()
  return { act, log, done, job, run: () => job.get('1') }
}

test.each([{}, { names: ['load', 'charge'] }, { workers: 2 }])(
  'a loop that has skipped an item is refused: %j',
  async (loop) => {
    const { act, run } = await failAndFix('a', loop)
    expect(await act(() => refusalOf(run()))).toMatch(/goes on after an error.*--from '\w+#5', which repeats nothing/)
  },
)

test('such a loop goes on from its next step if it is told to', async () => {
  const { act, run, done } = await failAndFix('e', {})
  await act(() => run().retry({ from: 'charge#5' }))
  await act(() => run().result())
  expect(done).toEqual(CUSTOMERS)
})

test.each([1, 2])(
  'a loop of %i workers that an error has ended goes on, and the caller is told where',
  async (workers) => {
    const { act, run, done, log } = await failAndFix('c', { goesOn: false, workers })
    await act(() => run().retry())
    await act(() => run().result())
    expect(done).toEqual(CUSTOMERS)
    expect(log.join()).toMatch(/is retried, and it goes on at 'charge#3'/)
  },
)

test('the report of many retries has the warning', async () => {
  const { act, job } = await failAndFix('c', { goesOn: false })
  expect(await act(() => job.retry({ prefix: '1' }))).toMatchObject({
    changed: 1,
    warnings: [{ key: '1', reason: expect.stringContaining("goes on at 'charge#3'") }],
  })
})
