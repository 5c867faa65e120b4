// `runs retry` and `runs cancel` with a filter in place of a key.
import { badOption, CommandError, EXIT } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import { withMesh } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { showCount, visible } from '../../kit/output/text.ts'
import * as shape from '../../../node/input/shapes.ts'
import { type BulkAct, changeRuns, filterFor } from '../../../durable/admin/change-runs.ts'
import { ENTITY_CALL_MS, LIST, type QueryRequest } from '../../../durable/kind/protocol.ts'
import type { EntityFilter, EntityQuery } from '../../../durable/kind/query-types.ts'
import type { BulkReport } from '../../../durable/kind/retry-options.ts'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import { askReplica } from '../ask-replica.ts'
import { showKey } from '../show-stored.ts'
import { askRetry } from './ask-retry.ts'
import { requireWorkflow, steerRun } from './ask-runs.ts'
import type { RunsOptions } from './declare.ts'

/** The time between two lines of progress. */
const PROGRESS_MS = 2_000
const PAGE_RUNS = 500
const SHOWN_REASONS = 5
const SHOWN_KEYS = 3
const FOUND = shape.object({ key: shape.string, cursor: shape.string })
const WORDS = {
  retry: ['retrying', 'retried'],
  cancel: ['cancelling', 'cancelled'],
  dryRun: ['checking', 'would be retried'],
} as const

/** Returns the exit code. */
export async function steerMany(act: BulkAct, workflow: string, options: RunsOptions['retry']): Promise<number> {
  const filter = filterFor(act, readFilter(options))
  return await withMesh(options, async (meshView, output) => {
    await requireWorkflow(meshView, workflow)
    const [total = 0] = await query(meshView, workflow, { ...filter, count: true }, shape.count)
    const runs = `${showCount(total, 'run')} of ${visible(workflow)}`
    if (options.dryRun === true && act === 'cancel')
      return await (output.json
        ? output.document({ workflow, act, total })
        : output.line(`this would try to ${act} ${runs}`))
    const [doing, done] = WORDS[options.dryRun === true ? 'dryRun' : act]
    if (!output.json) await output.line(`${doing} ${runs}`)
    const progress = new Progress(done, output)
    const report = await changeRuns({
      filter,
      total,
      list: (request) => listKeys(meshView, workflow, request),
      change: async (key) =>
        act === 'retry'
          ? await askRetry(meshView, workflow, key, options)
          : (await steerRun(meshView, act, { workflow, key })) === null,
      onProgress: (latest) => progress.note(latest),
    }).catch((error: unknown) => {
      progress.print('stopped, and can be run again: at least')
      throw error
    })
    await (output.json ? output.document({ workflow, act, ...report }) : output.line(showReport(done, report)))
    const warnings = showReasons(report.warnings ?? []).map((line) => `warning: ${line}`)
    if (!output.json) for (const line of [...showReasons(report.refusals), ...warnings]) output.note(line)
    if (report.refused > 0 && options.dryRun !== true) throw refusalOf(report)
  })
}

function readFilter({ status, prefix: given, fromStart }: RunsOptions['retry']): EntityFilter {
  if (status === undefined && given === undefined)
    throw badOption("give a run's key, or --status or --prefix for many runs")
  if (fromStart === true)
    throw badOption('--from-start takes one key: for many runs, give --from with their first operation')
  const prefix = given === undefined ? undefined : readKey(given, '--prefix')
  if (prefix === '')
    throw badOption(
      'an empty --prefix would select every key, as an unset variable would: if you mean that, leave it out',
    )
  const unknown = status?.find((one) => !(STARTED_STATUSES as readonly string[]).includes(one))
  if (unknown !== undefined)
    throw badOption(`no run has the status '${visible(unknown)}': use ${STARTED_STATUSES.join(', ')}`)
  return { prefix, where: status && { status: status.length === 1 ? status[0]! : { in: status } } }
}

/** Yields the keys that match a query. Each page may come from a different replica. */
async function* listKeys(
  meshView: MeshView,
  workflow: string,
  request: EntityQuery,
): AsyncGenerator<{ key: string }, void> {
  let cursor: string | undefined
  for (let left = request.limit!; left > 0; left -= PAGE_RUNS) {
    const page = await query(meshView, workflow, { ...request, cursor, limit: Math.min(left, PAGE_RUNS) }, FOUND)
    yield* page
    if (page.length < PAGE_RUNS) return
    cursor = page.at(-1)!.cursor
  }
}

async function query<T>(
  meshView: MeshView,
  workflow: string,
  request: QueryRequest,
  expected: shape.Shape<T>,
): Promise<T[]> {
  const read = (item: unknown): T =>
    shape.read(expected, item, (why) => new Error(`a replica's answer is malformed: ${why}`))
  return await askReplica(
    meshView,
    workflow,
    (portal) => Array.fromAsync(portal.stream(`${workflow}#${LIST}`, request), read),
    undefined,
    ENTITY_CALL_MS,
  )
}

class Progress {
  readonly #done: string
  readonly #output: Output
  #report: BulkReport | undefined
  #printedAt = performance.now()

  constructor(done: string, output: Output) {
    this.#done = done
    this.#output = output
  }

  note(report: BulkReport): void {
    this.#report = report
    if (performance.now() - this.#printedAt >= PROGRESS_MS) this.print('so far:')
  }

  print(label: string): void {
    if (!this.#output.json && this.#report !== undefined)
      this.#output.note(`${label} ${showReport(this.#done, this.#report)}`)
    this.#printedAt = performance.now()
  }
}

function showReport(done: string, { total, changed, skipped, refused }: BulkReport): string {
  const others = [skipped > 0 && `${skipped} needed nothing`, refused > 0 && `${refused} refused`]
  return [`${changed} of ${total} ${done}`, ...others].filter(Boolean).join(', ')
}

function refusalOf({ refused }: BulkReport): Error {
  const more = refused > SHOWN_KEYS ? ': --json lists the first 100 reasons' : ''
  return new CommandError('RUN_UNCHANGED', EXIT.failed, `${showCount(refused, 'run')} could not be retried${more}`)
}

/** One line for each reason, because runs that have met the same bug mostly share theirs. */
function showReasons(refusals: BulkReport['refusals']): string[] {
  const byReason = [...Map.groupBy(refusals, ({ reason }) => reason)]
  return byReason.slice(0, SHOWN_REASONS).map(([reason, runs]) => {
    const keys = runs.slice(0, SHOWN_KEYS).map(({ key }) => showKey(key))
    return `${keys.join(', ')}${runs.length > SHOWN_KEYS ? ' and others' : ''}: ${visible(reason)}`
  })
}
