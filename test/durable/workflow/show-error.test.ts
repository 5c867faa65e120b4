import { readFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { AcceptPagesOptions, RunState, WorkflowOptions } from '../../../index.ts'
import { collect, openService } from '../../features/pages/support.ts'
import { eventually } from '../../support/eventually.ts'
import { declare, serve, until } from './support.ts'

type ShowError = AcceptPagesOptions['showError']

const forUsers = (message: string, cause?: unknown) =>
  Object.assign(new Error(message, { cause }), { name: 'ForUsers' })
const isForUsers: ShowError = ({ name }) => name === 'ForUsers'
const FAULTS = {
  own: () => Promise.reject(Object.assign(new Error('SECRET'), { expose: true })),
  value: () => Promise.reject('SECRET'),
  node: () => readFile('/missing/SECRET'),
  meant: () => Promise.reject(forUsers('sold out')),
  wrapped: () => Promise.reject(forUsers('sold out', new Error('SECRET'))),
  quoted: () => Promise.reject(forUsers('sold out: SECRET', new Error('SECRET'))),
  large: () => Promise.reject(new Error('SECRET'.repeat(10_000))),
}
type Fault = keyof typeof FAULTS

const copiesText: WorkflowOptions['view'] = ({ status, error, waitingFor }) => ({
  status,
  text: [String(error), String((error as Error | undefined)?.cause), waitingFor?.error].join(),
})

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => (part instanceof Error ? [part.message, part.cause] : part))
}

/** The gateway is another actor than the replica. */
async function openShop(showError: ShowError, view?: WorkflowOptions['view']) {
  const screened = declare(
    'screened',
    (flow, fault: Fault, attempts: number) =>
      flow.step('save', () => FAULTS[fault](), { attempts, delayMs: 3_600_000 }),
    { allow: () => true, view },
  )
  const { mesh, act, log } = await serve([screened])
  const service = await openService(mesh, {
    authenticate: () => ({ user: 'ada', can: ['call screened#*'] }),
    showError,
  })
  onTestFinished(() => service[Symbol.asyncDispose]())
  const page = await service.join('ada')
  onTestFinished(() => page[Symbol.dispose]())

  /** Lets a run fail or wait for its retry. A read, a watch, a list and a query must agree on the returned text. */
  async function see(fault: Fault, status: 'failed' | 'waiting'): Promise<string> {
    const key = `${fault}-${status}`
    const run = page.workflow('screened', key)
    const watched = collect(run.watch())
    await run.start(fault, status === 'failed' ? 1 : 2)
    await act(() => until(screened.get(key), status))
    await eventually('the watch has it', () => watched.seen.at(-1)?.status === status)
    const text = textOf(await run.read())
    expect(textOf(watched.seen.at(-1))).toBe(text)
    for (const query of [{ prefix: key }, { prefix: key, where: { status } }]) {
      const [found] = await Array.fromAsync(page.entities<RunState>('screened').list(query))
      expect(textOf(found!.state)).toBe(text)
    }
    return text
  }
  return { see, page, log }
}

test.each([
  ['without a view', undefined],
  ['with a view that copies their text', copiesText],
])('showError hides the errors of runs and of their retried steps, %s', async (_, view) => {
  const { see } = await openShop(isForUsers, view)
  for (const status of ['failed', 'waiting'] as const)
    for (const fault of Object.keys(FAULTS) as Fault[]) {
      const text = await see(fault, status)
      expect(text).not.toContain('SECRET')
      const isShown = fault === 'meant' || (fault === 'wrapped' && status === 'failed')
      expect(text).toContain(isShown ? 'sold out' : 'has failed')
    }
})

test.each<[string, ShowError, Fault[]]>([
  ['returns true', () => true, ['own', 'node']],
  ['returns undefined', () => undefined, ['own']],
  ['is left out', undefined, ['own']],
  ['throws', () => expect.unreachable(), []],
])("a showError that %s treats a run's errors as it does a call's", async (_, showError, shown) => {
  const { see } = await openShop(showError)
  for (const status of ['failed', 'waiting'] as const)
    for (const fault of ['own', 'node'] as const)
      expect([fault, (await see(fault, status)).includes('SECRET')]).toEqual([fault, shown.includes(fault)])
})

test('result() throws the id under which the log has the hidden error', async () => {
  const { see, page, log } = await openShop(isForUsers)
  await see('own', 'failed')
  const result = page.workflow('screened', 'own-failed').result()
  const { id } = (await result.catch((error: unknown) => error)) as { id: string }
  expect(log.find((line) => line.includes(id))).toContain('SECRET')
  expect(await page.entities('screened').count()).toBe(1)
})
