// The subcommands that retry or drop work, which means timers and sends.
import { badOption, CommandError, EXIT } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import { changeWork } from '../../../durable/admin/change-work.ts'
import { allPages, failingPages } from '../../../durable/admin/find-work.ts'
import { statusOf } from '../../../durable/admin/read-work.ts'
import type { WorkAct, WorkOutcome, WorkStatus } from '../../../durable/admin/work.ts'
import { type BulkStore, escapeText, pathOf, STORE_PAGE } from '../../../durable/store/format.ts'
import type { TimerEntry } from '../../../durable/store/store.ts'
import { withPrefix } from '../../../durable/store/timer-names.ts'
import { isWork } from '../../../durable/store/timer-status.ts'
import { showKey } from '../show-stored.ts'
import type { StoreOptions } from './declare.ts'
import { checkKind } from './kinds.ts'
import { withStore } from './with-store.ts'

type Tally = Record<WorkOutcome, number>
type Arguments = [kind: string, key: string | undefined, work: string | undefined, options: StoreOptions['drop']]

/** What to retry or drop. Without `work` it covers the whole key, and without `key` the whole kind. */
interface Selection {
  readonly kind: string
  readonly key: string | undefined
  readonly work: string | undefined
  /** Work with these statuses is selected too. Work that has failed always is. */
  readonly statuses: readonly WorkStatus[]
}

/** Makes work due now. Returns the exit code. */
export async function retry(...given: Arguments): Promise<number> {
  return await repair('retry', given)
}

/** Deletes work without running it. Returns the exit code. */
export async function drop(...given: Arguments): Promise<number> {
  return await repair('drop', given)
}

async function repair(act: WorkAct, given: Arguments): Promise<number> {
  const selection = readSelection(act, given)
  return await withStore(given[3], async (store, output) => {
    await checkKind(store, selection.kind)
    const tally = await changeSelected(store, act, selection)
    checkFound(act, selection, tally)
    checkFinished(act, tally)
    if (output.json) await output.document(tally)
    else await output.line(showTally(act, tally))
  })
}

function readSelection(act: WorkAct, [kind, key, work, options]: Arguments): Selection {
  const { all } = options
  if (all && key !== undefined) throw badOption('--all means every key of the kind: leave out --all or the key')
  if (!all && key === undefined)
    throw badOption(`give a key, or --all to ${act} all failing and parked work of '${kind}'`)
  return {
    kind,
    key: key === undefined ? undefined : readKey(key, 'the key'),
    work: work === undefined ? undefined : withPrefix(readKey(work, 'the work')),
    // A script that drops a key's failures must not lose its healthy timers.
    statuses: (['waiting', 'running'] as const).filter(
      (status) => options[status] === true || (act === 'drop' && work !== undefined),
    ),
  }
}

async function changeSelected(store: BulkStore, act: WorkAct, selection: Selection): Promise<Tally> {
  const tally = { done: 0, running: 0, gone: 0, busy: 0 }
  for await (const page of candidates(store, selection)) {
    const selected = page.filter((timer) => isSelected(timer, selection))
    for (const outcome of await changeWork(store, act, selected)) tally[outcome] += 1
  }
  return tally
}

/** Reads no more of the store than the selection needs. */
async function* candidates(store: BulkStore, { kind, key, work, statuses }: Selection): AsyncGenerator<TimerEntry[]> {
  if (key !== undefined && work !== undefined) {
    const [loaded] = await store.load([{ path: pathOf(kind, key), timer: escapeText(work), skipsState: true }])
    return yield loaded!.timer === undefined ? [] : [loaded!.timer]
  }
  const ofKey = key === undefined ? undefined : (await store.timersOf(pathOf(kind, key))).filter(isWork)
  if (ofKey !== undefined && ofKey.length < STORE_PAGE) return yield ofKey
  yield* statuses.length === 0 ? failingPages(store, [kind]) : allPages(store, kind)
}

function isSelected(timer: TimerEntry, { kind, key, statuses }: Selection): boolean {
  if (key !== undefined && timer.path !== pathOf(kind, key)) return false
  return timer.attempts > 0 || statuses.includes(statusOf(timer))
}

function checkFound(act: WorkAct, { kind, key, work, statuses }: Selection, tally: Tally): void {
  if (key === undefined || Object.values(tally).some((count) => count > 0)) return
  const wanted = work !== undefined && act === 'drop' ? '' : `${['failing', ...statuses].join(', ')} or parked `
  const what = `${kind} ${showKey(key)} has no ${wanted}${work === undefined ? 'work' : showKey(work)}`
  const others = act === 'drop' && work === undefined ? ', and --waiting and --running take the rest' : ''
  throw new CommandError('NO_SUCH_WORK', EXIT.noActor, `${what}: 'greenroom entities show' lists its work${others}`)
}

function checkFinished(act: WorkAct, tally: Tally): void {
  if (tally.busy === 0) return
  const cure = 'try again, or pause the calls to that key'
  throw new CommandError('ENTITY_BUSY', EXIT.failed, `${showTally(act, tally)}: ${cure}`, tally)
}

function showTally(act: WorkAct, { done, running, gone, busy }: Tally): string {
  const work = `${done} ${done === 1 ? 'timer or send' : 'timers and sends'}`
  const parts = [act === 'retry' ? `made ${work} due now` : `dropped ${work}`]
  if (running > 0) parts.push(`left ${running} running`)
  if (gone > 0) parts.push(`${gone} ${act === 'retry' ? 'stopped failing' : 'ended'} meanwhile`)
  if (busy > 0) parts.push(`left ${busy} whose key kept changing`)
  return parts.join('; ')
}
