// Leaves runs of every status in a store. As a program, it leaves what waits there while no replica is up.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import pg from 'pg'
import { run, type RunState, sleep, type WorkflowRun } from '../../../index.ts'
import { DECADES_MS, has, RICH_VALUE } from '../fixtures/era.ts'
import { until } from './until.ts'
import { witness } from '../fixtures/witness.ts'
import { dishes, jobKeys, jobs, mails, orders, parcels, type Plot, tables, tickets } from '../fixtures/workflows.ts'

export { WORKFLOWS } from '../fixtures/workflows.ts'

const { RECORDED_RELEASE: release = '', RECORDED_COMMAND: command = '' } = process.env

export async function leaveRuns(store: string): Promise<void> {
  await leaveOrders()
  if (has('0.6.0')) await leaveGroups()
  if (has('0.6.0')) await leavePausesAndDelays()
  if (has('0.6.0') && store.startsWith('postgres')) await leaveTransactions(store)
  if (release === '0.6.0') for (const plot of ['amount', 'client'] as const) await startOrder(plot, waitsFor('go'))
  await leaveQueues()
}

async function leaveOrders(): Promise<void> {
  for (const plot of ['done', 'failed'] as const) await startOrder(plot, is(plot))
  for (const plot of ['retrying', 'sleeping', 'polling', 'cancelled', 'cancelling', 'unread', 'long'] as const)
    await startOrder(plot, is('waiting'))
  await startOrder('running', ({ runningStep }) => runningStep === 'gate')
  await orders.get('unstarted').signal('note', 'early')
  for (const note of ['read', RICH_VALUE, 'newest']) await orders.get('unread').signal('note', note)
  for (const plot of ['cancelled', 'cancelling']) await orders.get(plot).cancel()
  await untilRun(orders.get('cancelled'), is('cancelled'))

  for (const plot of ['retried', 'stuck'] as const) await startOrder(plot, is('failed'))
  // A retry replays a run, which then meets code that does not fit it.
  witness.hasChangedCode = true
  for (const plot of ['retried', 'stuck'])
    await promisify(execFile)(process.execPath, [command, 'runs', 'retry', 'order', plot, '--mesh', 'studio'])
  await untilRun(orders.get('stuck'), is('stuck'))
  for (const plot of ['retried', 'cancelling', 'unread', 'long']) await untilRun(orders.get(plot), waitsFor('go'))

  await startOrder('failedParent', is('failed'))
  for (const plot of ['parent', 'doomedParent'] as const) await startOrder(plot, is('waiting'))
  await until('three children wait', async () => (await parcels.count({ where: { status: 'waiting' } })) === 3)
}

async function leaveGroups(): Promise<void> {
  // A run shows its running step after a second, by when the others of its group are stored.
  await startOrder('group', ({ runningStep, lastStep }) => runningStep === 'cook' && lastStep === 'cook')
  await startOrder('failedGroup', is('failed'))
  for (const note of ['a', 'b', 'c']) await orders.get('restarted').signal('note', note)
  await startOrder('restarted', ({ runningStep }) => runningStep === 'gate')
}

async function leavePausesAndDelays(): Promise<void> {
  await tables.pause('closed')
  await tables.get('closed').start('closed')
  await dishes.pause()
  await dishes.get('dish').start()
  await tickets.get('delayed').with({ delayMs: DECADES_MS }).start('old', 1)
  await tickets.get('delayed').signal('note', 'kept')
  await tickets.get('succeeded').start('old', 0)
  await untilRun(tickets.get('succeeded'), ({ runningStep }) => runningStep === 'serve old')
  await tickets.get('succeeded').with({ replace: true }).start('new', 0)
}

async function leaveTransactions(store: string): Promise<void> {
  const client = new pg.Client(store)
  await client.connect()
  await client.query('create table public.bills (plot text, era text)')
  await client.end()
  for (const plot of ['committed', 'uncommitted'] as const) await startOrder(plot, ({ shown }) => shown === 'written')
  for (const key of ['signalled', 'cancelledTicket']) await tickets.get(key).start('old', 2)
}

/** It returns while the queue is busy, so that a kill leaves messages on their way. */
async function leaveQueues(): Promise<void> {
  await mails.get('sent').start()
  await mails.get('sent').result()
  await mails.get('next').start()
  await jobs.get('acme/waiting').start('acme')
  await untilRun(jobs.get('acme/waiting'), is('waiting'))

  const { held, brisk } = jobKeys(release)
  for (const key of held) await jobs.get(key).start(key.split('/')[0]!)
  const count = (type: string): number =>
    witness.events.filter((one) => one.step === 'work' && one.type === type).length
  await until('both tenants use their slots', () => count('begin') === 4)
  for (const key of brisk.slice(0, -2)) await jobs.get(key).start('brisk')
  while (count('end') < 3) await sleep(1)
  await Promise.all(brisk.slice(-2).map((key) => jobs.get(key).start('brisk')))
}

async function leaveRequests(store: string): Promise<void> {
  await tickets.get('stored').start('old', 0)
  if (!store.startsWith('postgres')) return
  const transaction = new pg.Client(store)
  await transaction.connect()
  await transaction.query('begin')
  await tickets.get('requested').with({ transaction }).start('old', 1)
  await tickets.get('requested').with({ transaction }).signal('note', 'a')
  for (const note of ['a', 'b']) await tickets.get('signalled').with({ transaction }).signal('note', note)
  await tickets.get('cancelledTicket').with({ transaction }).cancel()
  await tickets.get('debounced').with({ transaction, delayMs: DECADES_MS }).start('old', 0)
  await tickets.get('debounced').with({ transaction, replace: true }).start('new', 0)
  await transaction.query(`select greenroom.start('ticket', 'fromSql', '["old", 0]')`)
  await transaction.query('commit')
  await transaction.end()
}

type Condition = (state: RunState) => boolean

function is(status: RunState['status']): Condition {
  return (state) => state.status === status
}

function waitsFor(name: string): Condition {
  return ({ waitingFor }) => waitingFor?.name === name
}

async function startOrder(plot: Plot, holds: Condition): Promise<void> {
  await orders.get(plot).start()
  await untilRun(orders.get(plot), holds)
}

async function untilRun(one: WorkflowRun, holds: Condition): Promise<void> {
  await until(`the run ${one.key} rests`, async () => holds(await one.read())).catch(async (cause: unknown) => {
    throw new Error(JSON.stringify(await one.read()), { cause })
  })
}

const [, , location = ''] = process.argv
if (import.meta.main) await run(() => leaveRequests(location), { mesh: 'studio', name: 'client', store: location })
