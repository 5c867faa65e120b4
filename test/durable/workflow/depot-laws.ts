// Leaves all sorts of open work at the replica `first` of fixtures/depot.ts, and sees it to its end once `second` is up.
import { expect } from 'vitest'
import { type RunState, waitForActor } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import {
  AT_ONCE,
  changeCode,
  crates,
  jobs,
  LINES,
  mails,
  MESH,
  orders,
  PARCELS,
  parcels,
  type Plot,
  RICH_VALUE,
  startJobs,
  update,
} from './fixtures/depot.ts'
import type { StepEvent } from './fixtures/witness.ts'
import { expectSameIds, openGate, patiently, readWitness } from './witness-laws.ts'

export const keysOf = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, index) => `${prefix}${index}`)

/** There are several, so that each of two replicas is likely to keep a queue. */
export const TENANTS = keysOf('tenant', 6)
const EARLY_JOBS = TENANTS.flatMap((tenant, index) => keysOf(`${tenant}/early`, index === 0 ? 20 : 4))
const LATE_JOBS = TENANTS.flatMap((tenant) => keysOf(`${tenant}/late`, 2))
const WAITING_JOB = 'tenant0/waiting'
const SLOTS = TENANTS.length * AT_ONCE

const waitingFor = (type: string, name: string): object => ({ status: 'waiting', waitingFor: { type, name } })

/** The orders whose state stays as it is until the test acts. */
const RESTING = {
  done: { status: 'done' },
  failed: { status: 'failed', error: { name: 'RangeError' } },
  cancelled: { status: 'cancelled' },
  cancelling: { ...waitingFor('signal', 'go'), isCancelling: true },
  unstarted: { status: 'new' },
  sleeping: waitingFor('sleep', 'a day'),
  retryingTomorrow: waitingFor('retry', 'gate'),
  unread: waitingFor('signal', 'go'),
  long: waitingFor('signal', 'go'),
  parent: { status: 'waiting', waitingFor: { type: 'children' } },
  doomedParent: waitingFor('children', 'ship'),
} satisfies Partial<Record<Plot, object>>

/** How each order ends, and the steps that it has then finished after `first`. */
const ENDS: Record<Plot, { status: string; result?: unknown; steps: string[] }> = {
  done: { status: 'done', result: RICH_VALUE, steps: ['value', 'last'] },
  failed: { status: 'done', steps: ['gate', 'last'] },
  cancelled: { status: 'cancelled', steps: ['undo'] },
  cancelling: { status: 'cancelled', steps: ['undo'] },
  unstarted: { status: 'done', result: 'early', steps: ['last'] },
  running: { status: 'done', steps: ['gate', 'last'] },
  sleeping: { status: 'cancelled', steps: [] },
  retryingTomorrow: { status: 'done', result: 2, steps: ['gate', 'last'] },
  retryingSoon: { status: 'done', steps: ['last'] },
  polling: { status: 'done', steps: ['last'] },
  unread: { status: 'done', result: ['read', RICH_VALUE, 'newest'], steps: ['last'] },
  long: { status: 'done', result: LINES, steps: [...keysOf('line ', LINES.length), 'last'] },
  stuck: { status: 'done', steps: ['original', 'last'] },
  parent: { status: 'done', result: Object.fromEntries(PARCELS.map((label) => [label, label])), steps: ['last'] },
  doomedParent: { status: 'cancelled', steps: [] },
}

type States = Record<string, RunState<unknown>>

/** Leaves runs of every status and fields in the store. */
export async function leaveOpenWork(folder: string): Promise<States> {
  await storeCrates()
  await startWaitingJob()
  await queueJobs(folder)
  await openOrders()
  await makeStuck()
  await queueMail()
  return await restingStates()
}

/** Expects all that `leaveOpenWork` has left, lets it end, and checks the witness. */
export async function expectWorkGoesOn(folder: string, resting: States): Promise<void> {
  expect(await restingStates()).toEqual(resting)
  await expectQueriesAnswer()
  await expect.poll(() => jobs.count({ where: { status: 'queued' } }), patiently).toBe(EARLY_JOBS.length - SLOTS)
  await (await waitForActor('second')).run(startJobs, LATE_JOBS)
  await jobs.get(WAITING_JOB).signal('go')
  openGate(folder)
  await endOrders()
  await expect
    .poll(() => jobs.count({ where: { status: 'done' } }), patiently)
    .toBe(EARLY_JOBS.length + LATE_JOBS.length + 1)

  const events = readWitness(folder)
  expectEachStepOnce(events)
  expectSameIds(events)
  expectWithinAtOnce(events)
  await expectWithinPerMinute(events)
}

async function storeCrates(): Promise<void> {
  await crates.get('a').run(update, { city: 'Oslo', kilos: 2.5, dueAt: new Date(1e12) })
  await crates.get('b').run(update, { city: 'Oslo', kilos: 10, isPaid: true })
  await crates.get('c').run(update, { city: 'Köln', kilos: 7, dueAt: new Date(2e12) })
}

async function startWaitingJob(): Promise<void> {
  await jobs.get(WAITING_JOB).start('tenant0', true)
  await expect.poll(() => jobs.get(WAITING_JOB).read(), patiently).toMatchObject({ status: 'waiting' })
}

async function queueJobs(folder: string): Promise<void> {
  await (await waitForActor('first')).run(startJobs, EARLY_JOBS)
  await expect.poll(() => readWitness(folder), patiently).toHaveLength(SLOTS)
}

async function openOrders(): Promise<void> {
  for (const plot of Object.keys(ENDS)) if (plot !== 'unstarted') await orders.get(plot).start()
  await orders.get('unstarted').signal('note', 'early')
  for (const note of ['read', RICH_VALUE, 'newest']) await orders.get('unread').signal('note', note)
  for (const plot of ['cancelled', 'cancelling']) {
    await untilOrder(plot, { status: 'waiting' })
    await orders.get(plot).cancel()
  }
  await untilOrder('running', { status: 'running', runningStep: 'gate' })
  await untilOrder('retryingSoon', waitingFor('retry', 'gate'))
  await untilOrder('polling', waitingFor('sleep', 'pause'))
  await expect.poll(() => parcels.count({ where: { status: 'waiting' } }), patiently).toBe(3)
  await expect.poll(restingStates, patiently).toMatchObject(RESTING)
}

/** Replays a run in code that does not fit it. The retry of a failed run does that without a new process. */
async function makeStuck(): Promise<void> {
  await untilOrder('stuck', { status: 'failed' })
  await (await waitForActor('first')).run(changeCode)
  await retry('stuck')
  await untilOrder('stuck', { status: 'stuck' })
}

async function queueMail(): Promise<void> {
  await mails.get('sent').start()
  await mails.get('sent').result()
  await mails.get('next').start()
}

async function expectQueriesAnswer(): Promise<void> {
  const find = (query: Parameters<typeof crates.list>[0]) => Array.fromAsync(crates.list(query), ({ key }) => key)
  expect(await find({ where: { city: 'Oslo' }, orderBy: { kilos: 'desc' } })).toEqual(['b', 'a'])
  expect(await find({ where: { dueAt: { gt: new Date(1e12) } } })).toEqual(['c'])
  expect(await find({ where: { isPaid: true, dueAt: null } })).toEqual(['b'])
  await crates.get('c').run(update, { city: 'Oslo' })
  expect(await find({ where: { city: 'Oslo' }, orderBy: { kilos: 'desc' } })).toEqual(['b', 'c', 'a'])
  expect(await orders.count({ where: { status: { in: ['failed', 'cancelled'] } } })).toBe(2)
}

async function endOrders(): Promise<void> {
  expect(await orders.get('done').start()).toBe(false)
  await orders.get('unstarted').start()
  for (const plot of ['cancelling', 'unread', 'long']) await orders.get(plot).signal('go')
  for (const plot of ['sleeping', 'doomedParent']) await orders.get(plot).cancel()
  for (const plot of ['failed', 'retryingTomorrow']) await retry(plot)
  for (const label of PARCELS.slice(1, 3)) await parcels.get(childKey('parent', label)).signal('go')
  for (const [plot, { steps: _steps, ...end }] of Object.entries(ENDS)) await untilOrder(plot, end)
}

/** Each run has finished exactly its steps, in order. */
function expectEachStepOnce(events: readonly StepEvent[]): void {
  const ends = events.filter(({ type, key }) => type === 'end' && key !== 'next')
  const finished = [...Map.groupBy(ends, ({ key }) => key)].map(([key, own]) => [key, own.map(({ step }) => step)])
  expect(Object.fromEntries(finished)).toEqual(
    Object.fromEntries([
      ...Object.entries(ENDS).map(([plot, { steps }]) => [plot, ['first', ...steps]]),
      ...PARCELS.map((label) => [childKey('parent', label), ['pack']]),
      [childKey('doomedParent', 'lost'), ['pack', 'undo']],
      ...[...EARLY_JOBS, ...LATE_JOBS, WAITING_JOB].map((key) => [key, ['work']]),
      ['sent', ['mail']],
    ]),
  )
}

/** An attempt without an end was interrupted, before the next replica has started. */
export function expectWithinAtOnce(all: readonly StepEvent[]): void {
  const ended = new Set(all.filter(({ type }) => type === 'end').map(({ key, replica }) => `${key} ${replica}`))
  const events = all.filter(({ key, replica }) => ended.has(`${key} ${replica}`))
  for (const tenant of TENANTS) {
    const working = new Set<string>()
    for (const { type, key } of events.filter((event) => event.key.startsWith(`${tenant}/`))) {
      if (type === 'begin') working.add(key)
      else working.delete(key)
      expect(working.size, `jobs at once: ${[...working].join(', ')}`).toBeLessThanOrEqual(AT_ONCE)
    }
  }
}

/** The second mail has not begun within a minute of the first one's start. The test does not wait for it. */
async function expectWithinPerMinute(events: readonly StepEvent[]): Promise<void> {
  const { startedAt } = await mails.get('sent').read()
  expect(events.filter(({ key, at }) => key === 'next' && at < startedAt!.getTime() + 60_000)).toEqual([])
  expect(await mails.count({ where: { status: { in: ['queued', 'running', 'done'] } } })).toBe(2)
}

function childKey(parent: Plot, child: string): string {
  return `${parent}/order::ship#1/${child}`
}

async function restingStates(): Promise<States> {
  const states: States = {}
  for (const plot of Object.keys(RESTING)) states[plot] = await orders.get(plot).read()
  return states
}

async function untilOrder(plot: string, state: object): Promise<void> {
  await expect.poll(() => orders.get(plot).read(), { ...patiently, message: `the order ${plot}` }).toMatchObject(state)
}

async function retry(plot: string): Promise<void> {
  expect(await greenroom('runs', 'retry', 'order', plot, '--mesh', MESH.mesh)).toMatchObject({ code: 0 })
}
