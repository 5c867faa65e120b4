// Retries or cancels the runs of a query, one request for each. It stores nothing itself, so it can simply be run again.
import type { EntityFilter, EntityQuery } from '../kind/query-types.ts'
import type { BulkReport } from '../kind/retry-options.ts'
import type { RetryAnswer } from '../workflow/format/retry-types.ts'

/** The requests that a retry or cancel of many runs has open, and the refusals and warnings that it lists. @limit Internal, with LISTED_REFUSALS */
const CHANGES_AT_ONCE = 32
const LISTED_REFUSALS = 100

const DEFAULT_STATUS = { retry: 'failed', cancel: { in: ['queued', 'running', 'waiting', 'stuck'] } } as const

export type BulkAct = keyof typeof DEFAULT_STATUS

export interface BulkJob {
  readonly filter: EntityFilter
  readonly total: number
  readonly list: (query: EntityQuery) => AsyncIterator<{ readonly key: string }, void>
  /** Returns whether it has changed the run, or why it cannot. */
  readonly change: (key: string) => Promise<RetryAnswer>
  readonly onProgress: (report: BulkReport) => void
}

/** Adds the statuses that an act is for, unless the filter names some. */
export function filterFor(act: BulkAct, { where, prefix = '' }: EntityFilter): EntityFilter {
  return { prefix, where: { status: DEFAULT_STATUS[act], ...where } }
}

/**
 * Changes the runs from the oldest to the newest. A retry keeps a run's start time, so no run comes twice.
 * @throws the first error, once no request is open
 */
export async function changeRuns({ filter, total, list, change, onProgress }: BulkJob): Promise<BulkReport> {
  const runs = list({ ...filter, orderBy: { startedAt: 'asc' }, limit: total })
  const errors: unknown[] = []
  let report: BulkReport = { total, changed: 0, skipped: 0, refused: 0, refusals: [] }
  const work = async (): Promise<void> => {
    while (errors.length === 0) {
      const { done, value } = await runs.next()
      if (done === true) return
      const answer = await change(value.key)
      report = withAnswer(report, value.key, answer)
      onProgress(report)
    }
  }
  onProgress(report)
  await Promise.all(Array.from({ length: CHANGES_AT_ONCE }, () => work().catch((error: unknown) => errors.push(error))))
  await runs.return?.()
  if (errors.length > 0) throw errors[0]
  return { ...report, skipped: total - report.changed - report.refused }
}

function withAnswer(report: BulkReport, key: string, answer: RetryAnswer): BulkReport {
  if (answer === true) return { ...report, changed: report.changed + 1 }
  if (answer === false) return { ...report, skipped: report.skipped + 1 }
  if (typeof answer === 'object') {
    const warnings = [...(report.warnings ?? []), { key, reason: `it ${answer.warning}` }].slice(0, LISTED_REFUSALS)
    return { ...report, changed: report.changed + 1, warnings }
  }
  const refusals = [...report.refusals, { key, reason: answer }].slice(0, LISTED_REFUSALS)
  return { ...report, refused: report.refused + 1, refusals }
}
