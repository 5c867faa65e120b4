import { expect, test } from 'vitest'
import type { WorkflowRun } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { isSince, RICH_VALUE } from './fixtures/era.ts'
import { witness } from './fixtures/witness.ts'
import {
  AT_ONCE,
  dishes,
  jobKeys,
  jobs,
  LINES,
  mails,
  orders,
  parcels,
  type Plot,
  tables,
  tickets,
  WORKFLOWS,
} from './fixtures/workflows.ts'
import { readRecording } from './support/recordings.ts'
import { type Form, query, storesSince, useStores } from './support/use-stores.ts'

/** A run, its last state, and the steps that this build runs for it. A step returns `then` or `now`, by who has run it. */
type End = [run: WorkflowRun, state: object, steps: string[]]

const restore = useStores()
expectNothingLeft()

/** A killed replica keeps its runs for up to 30 s. */
const patiently = { timeout: deadline(45_000), interval: 100 }
const CANCELLED = { status: 'cancelled' }
const done = (result: unknown): object => ({ status: 'done', result })
const waitingFor = (type: string, name: string): object => ({ status: 'waiting', waitingFor: { type, name } })
const order = (plot: Plot): WorkflowRun => orders.get(plot)
const parcel = (plot: Plot, label: string): WorkflowRun => parcels.get(`${plot}/order::ship#1/${label}`)

/** These stay as they are until the test acts. */
const RESTING: [WorkflowRun, object][] = [
  [order('failed'), { status: 'failed', error: { name: 'RangeError', message: 'declined' } }],
  [order('failedParent'), { status: 'failed' }],
  [order('retried'), waitingFor('signal', 'go')],
  [order('retrying'), waitingFor('retry', 'charge')],
  [order('cancelling'), { ...waitingFor('signal', 'go'), isCancelling: true }],
  [order('unstarted'), { status: 'new' }],
  [order('sleeping'), waitingFor('sleep', 'decades')],
  [order('unread'), waitingFor('signal', 'go')],
  [order('long'), waitingFor('signal', 'go')],
  [order('parent'), { status: 'waiting', waitingFor: { type: 'children' } }],
  [order('doomedParent'), waitingFor('children', 'ship')],
]

const ENDS: End[] = [
  [order('done'), done(RICH_VALUE), []],
  [order('failed'), { status: 'done' }, ['charge', 'last']],
  [order('retried'), done(['then', 'went']), ['last']],
  [order('retrying'), done(2), ['charge', 'last']],
  [order('cancelled'), CANCELLED, []],
  [order('cancelling'), CANCELLED, ['undo']],
  [order('unstarted'), done('early'), ['first', 'last']],
  [order('running'), done('now'), ['gate', 'last']],
  [order('sleeping'), CANCELLED, []],
  [order('polling'), { status: 'done' }, ['last']],
  [order('unread'), done(['read', RICH_VALUE, 'newest']), ['last']],
  [order('long'), done(LINES), ['last']],
  [order('stuck'), { status: 'done' }, ['charge', 'last']],
  [order('parent'), done({ ended: 'then', open: 'then', 'also open': 'then', unstarted: 'now' }), ['last']],
  [parcel('parent', 'unstarted'), done('now'), ['pack']],
  [order('failedParent'), done({ ended: 'then', unstarted: 'now' }), ['last']],
  [parcel('failedParent', 'broken'), { status: 'done' }, ['pack']],
  [parcel('failedParent', 'unstarted'), done('now'), ['pack']],
  [order('doomedParent'), CANCELLED, []],
  [parcel('doomedParent', 'open'), CANCELLED, ['undo']],
  [mails.get('sent'), done('then'), []],
  [mails.get('next'), done('now'), ['mail']],
]

const ENDS_SINCE_0_6: End[] = [
  [order('group'), done(['a', 'now', 'c']), ['cook', 'last']],
  [order('failedGroup'), done([expect.any(Number), 'then']), ['burn', 'last']],
  [order('restarted'), done(['a', 'b', 'c']), ['gate']],
  [tickets.get('delayed'), done(['new', 'kept']), ['serve new']],
  [tickets.get('succeeded'), done(['new']), ['serve old', 'serve new']],
  [tickets.get('stored'), done(['old']), ['serve old']],
  [tables.get('closed'), done('now'), ['lay']],
  [tables.get('free'), done('now'), ['lay']],
  [dishes.get('dish'), done('now'), ['wash']],
]

const ENDS_OF_TRANSACTIONS: End[] = [
  [order('committed'), done('then'), ['bill', 'last']],
  [order('uncommitted'), done('now'), ['bill', 'last']],
  [tickets.get('requested'), done(['old', 'a']), ['serve old']],
  [tickets.get('signalled'), done(['old', 'a', 'b']), ['serve old']],
  [tickets.get('cancelledTicket'), CANCELLED, []],
  [tickets.get('debounced'), done(['new']), ['serve new']],
  [tickets.get('fromSql'), done(['old']), ['serve old']],
]

const ENDS_OF_OLD_VALUES: End[] = [
  [order('amount'), done([5, 'went']), ['last']],
  [order('client'), done([{ id: 7, by: expect.toSatisfy((copy) => JSON.stringify(copy) === '{}') }, 'went']), ['last']],
]

test.for(storesSince('0.5.0'))(
  'the open runs of %s in %s finish within their limits, and repeat no finished step',
  async ([release, form], context) => {
    const store = await restore(release, form, context)
    const hasPauses = isSince(release, '0.6.0')
    const hasTransactions = hasPauses && form === 'postgres'
    const ends = [
      ...ENDS,
      ...(hasPauses ? ENDS_SINCE_0_6 : []),
      ...(hasTransactions ? ENDS_OF_TRANSACTIONS : []),
      ...(release === '0.6.0' ? ENDS_OF_OLD_VALUES : []),
    ]
    Object.assign(witness, { events: [], isGateOpen: false, store })
    await using mesh = await openTestMesh({ store, modules: WORKFLOWS, logLevel: 'error', drainMs: 0 })
    await mesh.startActor('second', { modules: WORKFLOWS, drainMs: 0 })

    await mesh.act(async () => {
      for (const [one, state] of RESTING) expect(await one.read(), `the order ${one.key}`).toMatchObject(state)
      await wakeOrders(release)
      if (hasPauses) await wakePausesAndDelays()
      await expectJobsFinish(release)
      for (const [one, state] of ends) await untilState(one, state)
    })

    expectSteps(ends)
    expectSameIds(release, form)
    if (hasTransactions) await expectBilledOnce(store)
  },
)

async function wakeOrders(release: string): Promise<void> {
  expect(await orders.get('done').start()).toBe(false)
  await orders.get('unstarted').start()
  const waiting: Plot[] = ['retried', 'cancelling', 'unread', 'long']
  if (release === '0.6.0') waiting.push('amount', 'client')
  for (const plot of waiting) await order(plot).signal('go', 'went')
  for (const label of ['open', 'also open']) await parcel('parent', label).signal('go')
  for (const plot of ['sleeping', 'doomedParent'] as const) await order(plot).cancel()
  for (const plot of ['failed', 'failedParent', 'retrying'] as const) await order(plot).retry()
}

async function wakePausesAndDelays(): Promise<void> {
  await tables.get('free').start('free')
  await tables.get('free').result()
  for (const paused of [tables.get('closed'), dishes.get('dish')]) expect((await paused.read()).status).toBe('queued')
  await tables.resume('closed')
  await dishes.resume()
  expect(await tickets.get('delayed').read()).toMatchObject({ status: 'waiting', waitingFor: { type: 'delay' } })
  await tickets.get('delayed').with({ replace: true }).start('new', 1)
  await order('failedGroup').retry()
}

/** New jobs arrive while the stored ones hold their tenants' slots. The gate opens once those run again. */
async function expectJobsFinish(release: string): Promise<void> {
  const { held, brisk } = jobKeys(release)
  const late = ['acme/late', 'zenith/late']
  for (const key of late) await jobs.get(key).start(key.split('/')[0]!)
  await jobs.get('acme/waiting').signal('go')
  const begun = (): string[] => stepsOf('begin', 'work').filter((key) => !brisk.includes(key))
  await expect.poll(() => begun().length, patiently).toBeGreaterThanOrEqual(2 * AT_ONCE)
  // The job that has waited keeps its place, which is before the others.
  expect(begun().toSorted()).toEqual(['acme/0', expect.toBeOneOf(['acme/1', 'acme/waiting']), 'zenith/0', 'zenith/1'])

  witness.isGateOpen = true
  const open = [...held, ...late, 'acme/waiting']
  await expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(open.length + brisk.length)
  for (const key of brisk) if ((await jobs.get(key).result()) === 'now') open.push(key)
  expect(stepsOf('begin', 'work').toSorted()).toEqual(open.toSorted())
  expectWithinAtOnce()
}

function expectWithinAtOnce(): void {
  const events = witness.events.filter(({ step }) => step === 'work')
  for (const [tenant, own] of Map.groupBy(events, ({ key }) => key.split('/')[0])) {
    let running = 0
    for (const { type } of own) {
      running += type === 'begin' ? 1 : -1
      expect(running, `the jobs of ${tenant} at once`).toBeLessThanOrEqual(AT_ONCE)
    }
  }
}

function expectSteps(ends: readonly End[]): void {
  const begins = witness.events.filter(({ type, step }) => type === 'begin' && step !== 'work')
  const actual = [...Map.groupBy(begins, ({ key }) => key)].map(([key, own]) => [key, own.map(({ step }) => step)])
  const expected = ends.filter(([, , steps]) => steps.length > 0).map(([{ key }, , steps]) => [key, steps])
  expect(Object.fromEntries(actual)).toEqual(Object.fromEntries(expected))
}

/** A step that the release has left unfinished keeps its idempotency key. */
function expectSameIds(release: string, form: Form): void {
  const recorded = JSON.parse(readRecording(release, 'unfinished-steps.json')) as Record<string, object>
  const ids = Object.fromEntries(witness.events.map(({ key, step, id }) => [`${key} ${step}`, id]))
  // A stop lets the short steps end.
  const unfinished = Object.entries(recorded[form === 'export' ? 'sqlite' : form]!).filter(
    ([name]) => !name.startsWith('brisk/'),
  )
  expect(ids).toMatchObject(Object.fromEntries(unfinished))
}

async function expectBilledOnce(store: string): Promise<void> {
  expect(await query(store, 'select * from public.bills order by plot')).toEqual([
    { plot: 'committed', era: 'then' },
    { plot: 'uncommitted', era: 'now' },
  ])
}

/** The keys of the runs, in the order of the events. */
function stepsOf(type: string, step: string): string[] {
  return witness.events.filter((event) => event.type === type && event.step === step).map(({ key }) => key)
}

async function untilState(one: WorkflowRun, state: object): Promise<void> {
  await expect.poll(() => one.read(), { ...patiently, message: `the ${one.workflow} ${one.key}` }).toMatchObject(state)
}
