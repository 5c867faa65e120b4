// Leaves open work at the replica `first` of fixtures/kitchen.ts, and sees it to its end once `second` is up.
import type pg from 'pg'
import { expect } from 'vitest'
import { waitForActor, type WorkflowRun } from '../../../index.ts'
import { DISHES, dishes, meals, SOON_MS, startLater, startWork, tables, tickets } from './fixtures/kitchen.ts'
import type { StepEvent } from './fixtures/witness.ts'
import { beginsOf, openGate, patiently, readWitness } from './witness-laws.ts'

/** A run's end, and the steps that it has then finished. */
type End = [run: WorkflowRun, state: object, steps: string[]]

interface Kitchen {
  readonly folder: string
  /** A connection to the store's database, if that is PostgreSQL. */
  readonly sql: pg.Client | undefined
}

/** The client's transaction makes so many. */
const REQUESTS = 8

const done = (result: unknown): object => ({ status: 'done', result })
const DELAYED = { status: 'waiting', waitingFor: { type: 'delay' } }

const ENDS_OF_GROUPS: End[] = [
  [meals.get('group'), done(['a', 'b', 'c']), ['cook', 'cook', 'cook']],
  [meals.get('settledGroup'), done(['RangeError: the gate is closed', 'b']), ['cook']],
  [meals.get('failedGroup'), done([true, 'cook']), ['cook', 'burn']],
]

const ENDS: End[] = [
  [meals.get('restarted'), done(['a', 'b', 'c']), ['round', 'round', 'round']],
  [tickets.get('tomorrow'), done(['new', 'kept']), ['serve new']],
  [tickets.get('stored'), done(['new']), ['serve new']],
  [tickets.get('soon'), done(['old']), ['serve old']],
  [tickets.get('succeeded'), done(['new']), ['serve old', 'serve new']],
  ...['closed', 'open'].map((key): End => [tables.get(key), done('lay'), ['lay']]),
  ...DISHES.map((key): End => [dishes.get(key), done('wash'), ['wash']]),
]

const ENDS_OF_TRANSACTIONS: End[] = [
  [meals.get('committed'), done('first'), ['bill']],
  [meals.get('uncommitted'), { status: 'done' }, ['bill']],
  [tickets.get('requested'), done(['old', 'a']), ['serve old']],
  [tickets.get('signalled'), done(['old', 'a', 'b']), ['serve old']],
  [tickets.get('cancelled'), { status: 'cancelled' }, []],
  [tickets.get('debounced'), done(['new']), ['serve new']],
  [tickets.get('fromSql'), done(['old']), ['serve old']],
]

/** Returns the states that must stay as they are until the test acts. */
export async function leaveOpenWork({ folder, sql }: Kitchen): Promise<unknown> {
  await sql?.query('create table public.bills (meal text, writer text)')
  const first = await waitForActor('first')
  await first.run(startWork, ['restarted', 'group', 'settledGroup', 'failedGroup'])
  // A run shows its running step after a second, by when the others of its group are stored.
  await untilState(meals.get('group'), { runningStep: 'cook', lastStep: 'cook' })
  await untilState(meals.get('settledGroup'), { runningStep: 'cook' })
  await untilState(meals.get('failedGroup'), { status: 'failed' })
  await untilState(meals.get('restarted'), { shown: 1, runningStep: 'round' })
  await untilState(tickets.get('succeeded'), { runningStep: 'serve old' })
  await untilState(tickets.get('tomorrow'), DELAYED)
  if (sql !== undefined) {
    for (const plot of ['committed', 'uncommitted']) await untilState(meals.get(plot), { shown: 'written' })
    await expect.poll(() => billsIn(sql), patiently).toEqual([{ meal: 'committed', writer: 'first' }])
  }
  expectPaused(folder)
  const resting = await restingStates()
  await first.run(startLater)
  return resting
}

/** Expects all that `leaveOpenWork` and the client have left, lets it end, and checks the witness. */
export async function expectWorkGoesOn({ folder, sql }: Kitchen, resting: unknown): Promise<void> {
  await untilState(tickets.get('stored'), DELAYED)
  await tables.get('open').start('open')
  await untilState(tables.get('open'), { status: 'done' })
  expect(await restingStates()).toEqual(resting)
  openGate(folder)
  await untilState(tickets.get('soon'), { status: 'done' })
  expectPaused(folder)

  await tables.resume('closed')
  await dishes.resume()
  await meals.get('failedGroup').retry()
  await tickets.get('tomorrow').with({ replace: true }).start('new', 1)
  await tickets.get('stored').with({ replace: true }).start('new', 0)
  const ends = [...ENDS, ...ENDS_OF_GROUPS, ...(sql ? ENDS_OF_TRANSACTIONS : [])]
  for (const [one, state] of ends) await untilState(one, state)

  const events = readWitness(folder)
  expectEachStepOnce(events, ends)
  expectOneIdForEachStep(events, [{ key: 'settledGroup', step: 'burn' }])
  await expectNotEarly(events)
  if (sql !== undefined) await expectTransactionsSettled(sql)
}

/** Call it after the client has ended, while no replica is up. */
export async function expectRequestsWait({ sql }: Kitchen): Promise<void> {
  if (sql !== undefined) expect(await waitingRequests(sql)).toBe(REQUESTS)
}

async function waitingRequests(sql: pg.Client): Promise<number> {
  return (await sql.query("select from greenroom.timers where name like 'send:request %'")).rows.length
}

function expectPaused(folder: string): void {
  const begun = [...beginsOf(folder, 'lay'), ...beginsOf(folder, 'wash')]
  expect(begun.filter(({ key }) => key !== 'open')).toEqual([])
}

/** Each run has finished exactly its steps, in order. */
function expectEachStepOnce(events: readonly StepEvent[], ends: readonly End[]): void {
  const stepsOf = (run: string, of: StepEvent['type']) =>
    events.filter(({ type, key }) => type === of && key === run).map(({ step }) => step)
  for (const [{ key }, , steps] of ends) expect(stepsOf(key, 'end'), `the steps of ${key}`).toEqual(steps)
}

/** An unfinished step has kept its idempotency key in the other build, and no two steps share one, even of two rounds. */
function expectOneIdForEachStep(events: readonly StepEvent[], failures: object[]): void {
  const finished = events.filter(({ type }) => type === 'end').map(({ id }) => id)
  expect(new Set(finished).size).toBe(finished.length)
  const abandoned = events.filter(({ id }) => !finished.includes(id))
  expect(abandoned).toMatchObject(failures)
}

async function expectNotEarly(events: readonly StepEvent[]): Promise<void> {
  const { startedAt } = await tickets.get('soon').read()
  expect(events.find(({ key }) => key === 'soon')!.at).toBeGreaterThanOrEqual(startedAt!.getTime() + SOON_MS)
}

/** Each `once` has written one row, whose writer is its result, and no request is left. */
async function expectTransactionsSettled(sql: pg.Client): Promise<void> {
  expect(await billsIn(sql)).toEqual([
    { meal: 'committed', writer: 'first' },
    { meal: 'uncommitted', writer: await meals.get('uncommitted').result() },
  ])
  expect(await waitingRequests(sql)).toBe(0)
}

async function billsIn(sql: pg.Client): Promise<unknown[]> {
  return (await sql.query('select * from public.bills order by meal')).rows
}

async function restingStates(): Promise<unknown> {
  const runs = [meals.get('failedGroup'), tickets.get('tomorrow'), tables.get('closed'), dishes.get(DISHES[0]!)]
  return await Promise.all(runs.map((one) => one.read()))
}

async function untilState(one: WorkflowRun, state: object): Promise<void> {
  await expect.poll(() => one.read(), { ...patiently, message: `the ${one.workflow} ${one.key}` }).toMatchObject(state)
}
