// The subcommands that retry or drop failing and parked work.
import { badOption, CommandError, EXIT } from '../../../cli/command-error.ts'
import { readKey } from '../../../cli/input/read-key.ts'
import { changeWork } from '../../admin/change-work.ts'
import { failingPages } from '../../admin/find-work.ts'
import type { WorkAct, WorkOutcome } from '../../admin/work.ts'
import { type BulkStore, escapeText, pathOf, SEND_PREFIX, TIMER_PREFIX } from '../format.ts'
import type { StoreOptions } from './declare.ts'
import { checkKind } from './kinds.ts'
import { showKey } from './show-stored.ts'
import { withStore } from './with-store.ts'

type Tally = Record<WorkOutcome, number>
type Arguments = [kind: string, key: string | undefined, work: string | undefined, options: StoreOptions['retry']]

/** Without `work` it means all of the key, and without `key` all of the kind. */
interface Selection {
  readonly kind: string
  readonly key: string | undefined
  readonly work: string | undefined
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
    checkFound(selection, tally)
    checkFinished(act, tally)
    if (output.json) await output.document(tally)
    else await output.line(showTally(act, tally))
  })
}

function readSelection(act: WorkAct, [kind, key, work, { all }]: Arguments): Selection {
  if (all && key !== undefined) throw badOption('--all means every key of the kind: leave out --all or the key')
  if (!all && key === undefined)
    throw badOption(`give a key, or --all to ${act} all failing and parked work of '${kind}'`)
  return {
    kind,
    key: key === undefined ? undefined : readKey(key, 'the key'),
    work: work === undefined ? undefined : withPrefix(readKey(work, 'the work')),
  }
}

/** `entities show` prints a timer's bare name. */
function withPrefix(work: string): string {
  return work.startsWith(TIMER_PREFIX) || work.startsWith(SEND_PREFIX) ? work : TIMER_PREFIX + work
}

async function changeSelected(store: BulkStore, act: WorkAct, { kind, key, work }: Selection): Promise<Tally> {
  const path = key === undefined ? undefined : pathOf(kind, key)
  const tally = { done: 0, running: 0, gone: 0, busy: 0 }
  for await (const page of failingPages(store, [kind])) {
    const selected = page
      .filter((timer) => path === undefined || timer.path === path)
      .filter((timer) => work === undefined || timer.name === escapeText(work))
    for (const outcome of await changeWork(store, act, selected)) tally[outcome] += 1
  }
  return tally
}

function checkFound({ kind, key, work }: Selection, tally: Tally): void {
  if (key === undefined || Object.values(tally).some((count) => count > 0)) return
  const what = `${kind} ${showKey(key)} has no failing or parked ${work === undefined ? 'work' : showKey(work)}`
  throw new CommandError('NO_SUCH_WORK', EXIT.noActor, `${what}: 'greenroom entities failing ${kind}' lists it`)
}

/** A running attempt is what a retry asks for, but not what a drop does. */
function checkFinished(act: WorkAct, tally: Tally): void {
  if (tally.busy === 0 && (act === 'retry' || tally.running === 0)) return
  const cure = tally.busy > 0 ? 'try again, or pause the calls to that key' : 'try again when the attempt has ended'
  throw new CommandError('ENTITY_BUSY', EXIT.failed, `${showTally(act, tally)}: ${cure}`, tally)
}

function showTally(act: WorkAct, { done, running, gone, busy }: Tally): string {
  const work = `${done} ${done === 1 ? 'timer or send' : 'timers and sends'}`
  const parts = [act === 'retry' ? `made ${work} due now` : `dropped ${work}`]
  if (running > 0) parts.push(`left ${running} running`)
  if (gone > 0) parts.push(`${gone} stopped failing meanwhile`)
  if (busy > 0) parts.push(`left ${busy} whose key kept changing`)
  return parts.join('; ')
}
