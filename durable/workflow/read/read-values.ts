// Reads the arguments, results and signals of one run. Its journal also has its children's results. Those are left out,
// because each workflow has rights of its own.
import { baseNameOf } from '../../kind/run-names.ts'
import { Journal, readArguments } from '../format/journal.ts'
import type { RunLoads } from './read-tree.ts'
import { showRun } from '../format/show-run.ts'
import { toSend } from '../format/to-send.ts'
import { RUN_ROW_ID, type RunValue, unreadRowId } from '../format/tree-rows.ts'
import { valueText } from '../format/value-text.ts'

/** The characters that `runs show --values` shows of one value, and of all rows of one run. The rest is cut. @limit Workflows, with MAX_SHOWN_VALUES */
const MAX_SHOWN_VALUE = 10_000
const MAX_SHOWN_VALUES = 500_000

interface Found extends Pick<RunValue, 'id' | 'label'> {
  readonly value: unknown
  /** The name of the step or signal that has given the value. */
  readonly name?: string
}

/** Returns the values of the rows with these ids. @throws PageMissing, StoreFailed */
export async function readValues(loads: RunLoads, path: string, ids: readonly string[]): Promise<RunValue[]> {
  const wanted = new Set(ids)
  const needsJournal = ids.some((id) => id !== RUN_ROW_ID)
  const found: Found[] = []
  for await (const one of allValues(loads, path, needsJournal))
    if (wanted.has(one.id) && one.value !== undefined) found.push(one)
  return asTexts(found)
}

/** The values of a run whose start no replica has taken yet. */
export function valuesOfStart(args: readonly unknown[]): RunValue[] {
  return asTexts([{ id: RUN_ROW_ID, label: 'arguments', value: args }])
}

async function* allValues(loads: RunLoads, path: string, needsJournal: boolean): AsyncGenerator<Found> {
  const run = await loads.load(path)
  yield { id: RUN_ROW_ID, label: 'arguments', value: await readArguments(loads.loadTimer, path, run) }
  yield { id: RUN_ROW_ID, label: 'result', value: showRun(run).result }
  if (!needsJournal) return
  const journal = new Journal(loads.loadTimer, path)
  await journal.catchUp(run)
  for (const { type, id, value, signal } of journal.operations.values()) {
    if (type === 'step') yield { id, label: 'result', value, name: baseNameOf(id) }
    if (type === 'receive') yield { id, label: 'signal', value, name: signal ?? baseNameOf(id) }
  }
  for (const name of run.unread.keys())
    yield { id: unreadRowId(name), label: 'signals', value: journal.unreadValues(name), name }
}

function asTexts(found: readonly Found[]): RunValue[] {
  const maxLength = Math.min(MAX_SHOWN_VALUE, Math.floor(MAX_SHOWN_VALUES / found.length))
  return found.map(({ id, label, value, name }) => ({
    id,
    label,
    ...valueText(toSend(value, 'operator'), { maxLength, name }),
  }))
}
