// Judges the witness's record by the three laws of blocks.
import { type Entry, names, type WitnessRecord } from './record.ts'

const LAWS = ['nothing outlives its nursery', 'no error is lost', 'no ended block has a deadline'] as const

export interface Violation {
  readonly law: (typeof LAWS)[number]
  readonly what: string
  /** The steps of the plan that it concerns. */
  readonly ids: readonly number[]
}

/** Timers round to whole milliseconds, once for each hop. */
const ROUNDING_MS = 5
/** The reasons of a cancel by the caller's timer, and by that of the called actor. */
const BY_DEADLINE = /^(its \d+ ms were over|the caller's deadline)/
/** The reason of a cancel by `break` or a disposal. */
const BY_LEAVING = /^it left the/

export function violations(record: WitnessRecord): Violation[] {
  return [...outlivingWork(record), ...lostErrors(record), ...staleDeadlines(record)]
}

/** When a nursery returns, nothing that was begun in it still runs, unless it was returned or a warning has named it. */
function outlivingWork(record: WitnessRecord): Violation[] {
  return record.all('began').flatMap((work) =>
    work.nurseries
      .filter((nursery) => outlives(record, work, nursery) && !mayOutlive(record, work, nursery))
      .map((nursery) => ({
        law: LAWS[0],
        what: `${work.id} ran after the end of nursery ${nursery}`,
        ids: [work.id, ...work.nurseries],
      })),
  )
}

function outlives(record: WitnessRecord, work: Entry<'began'>, nursery: number): boolean {
  const started = record.find('started', work.id)
  const end = record.orderOf('left', nursery)
  if (started === undefined || end === Infinity) return false
  // What forgotten code begins after the body and the tasks belongs to the enclosing block.
  if (work.order > record.orderOf('joined', nursery)) return false
  if (record.wasKilled(started.actor, end) || record.wasKilled(work.actor, end)) return false
  return record.orderOf('stopped', work.id) > end
}

function mayOutlive(record: WitnessRecord, work: Entry<'began'>, nursery: number): boolean {
  if (record.find('returned', nursery)?.handles.includes(work.id) === true) return true
  // With `graceMs: 0`, the caller has asked to go on without the clean-up, and gets no warning.
  if (work.hasNoGrace === true && record.find('cancelled', work.id) !== undefined) return true
  const joined = record.orderOf('joined', nursery)
  const end = record.orderOf('left', nursery)
  const warnings = record.all('logged').filter(({ order }) => order < end)
  if (warnings.some(({ line }) => isOfSlowCleanUp(line) && names(line, work.id))) return true
  // Only what the code is still using may move on with a warning.
  const hasMoved = (id: number): boolean =>
    record.orderOf('left', id) > joined &&
    warnings.some(({ line }) => isOfMove(line) && names(line, nursery) && names(line, id))
  const inner = work.nurseries.slice(work.nurseries.indexOf(nursery) + 1)
  const forgotten = inner.filter((id) => record.orderOf('left', id) > joined)
  return hasMoved(work.id) || forgotten.some((id) => hasMoved(id) || hasPassedOn(id))

  function hasPassedOn(id: number): boolean {
    return record.orderOf('left', id) < end && mayOutlive(record, work, id)
  }
}

function isOfSlowCleanUp(line: string): boolean {
  return line.includes('graceMs')
}

function isOfMove(line: string): boolean {
  return line.includes('enclosing block')
}

/** Every error reaches a caller or the log. Each function and nursery that it passes through is judged. */
function lostErrors(record: WitnessRecord): Violation[] {
  return record
    .all('raised')
    .flatMap((raised) =>
      raised.errors
        .filter((error) => !mayBeLost(record, raised) && !hasArrived(record, raised, error))
        .map((error) => ({ law: LAWS[1], what: `${error} of ${raised.id} has reached nobody`, ids: [raised.id] })),
    )
}

/** An error dies with its actor, or with the caller to which it was sent. */
function mayBeLost(record: WitnessRecord, { id }: Entry<'raised'>): boolean {
  return record.wasKilled(record.find('started', id)?.actor) || record.wasKilled(record.find('began', id)?.actor)
}

function hasArrived(record: WitnessRecord, raised: Entry<'raised'>, error: string): boolean {
  const has = (entry: { order: number; errors: string[] }): boolean =>
    entry.order > raised.order && entry.errors.includes(error)
  const received = record.find('received', raised.id)
  if (received !== undefined && has(received) && !mustGetFurther(record, raised, received)) return true
  const isPassedOn = record.all('raised').some((later) => has(later) && record.find('started', later.id) !== undefined)
  return isPassedOn || record.all('caught').some(has) || isLogged(record, raised, error)
}

/** The code may drop an error that it has got, unless that is of a function which a block around the call has cancelled. */
function mustGetFurther(record: WitnessRecord, raised: Entry<'raised'>, received: Entry<'received'>): boolean {
  const cancel = record.find('cancelled', raised.id)
  if (cancel === undefined || !received.inCancel) return false
  return !BY_LEAVING.test(cancel.why) && !hasExpired(record, raised.id, cancel.at)
}

/** A line shows only the outermost error, and not its causes or parts. */
function isLogged(record: WitnessRecord, { id }: Entry<'raised'>, error: string): boolean {
  const isOfAll = (line: string): boolean => names(line, id) && /SuppressedError|AggregateError|DeadlineExc/.test(line)
  return record.all('logged').some(({ line }) => line.includes(error) || isOfAll(line))
}

/** No work ends by the deadline of a block that had ended. */
function staleDeadlines(record: WitnessRecord): Violation[] {
  return record.all('cancelled').flatMap(({ id, why, at }) => {
    const limits = [...record.find('began', id)!.limits, id]
    if (!BY_DEADLINE.test(why) || limits.some((limit) => hasExpired(record, limit, at))) return []
    return [{ law: LAWS[2], what: `${id} was cancelled, because ${why}`, ids: limits }]
  })
}

/** Whether a limit's time was over by then, and had not been lifted everywhere before. */
function hasExpired(record: WitnessRecord, id: number, by: number): boolean {
  const limit = record.find('limited', id)
  if (limit === undefined) return false
  const deadline = limit.at + limit.ms - ROUNDING_MS
  return deadline <= by && deadline <= (record.find('lifted', id)?.at ?? Infinity)
}
