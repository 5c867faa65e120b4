// Holds the bills that were issued against their runs, the ledgers and the parked timers. It also checks the schedule.
import { fromBytes, unpack } from '../../../../durable/store/format.ts'
import type { StoredTimer } from '../../../../durable/store/store.ts'
import { type Bill, billsOf, RETRIES, type Run, secondsOf, type Tick } from '../fixtures/bills.ts'
import type { Books, Call } from '../fixtures/teller.ts'
import { CASES_SHOWN, countWords, entriesOf } from './audit.ts'

type Law =
  | 'never ended'
  | 'ended twice'
  | 'ran without cause'
  | 'wrong ending'
  | 'given up early'
  | 'too many attempts'
  | 'callId changed'
  | 'callId shared'
  | 'schedule doubled'
  | 'schedule ran early'
  | 'schedule ignored a deploy'
  | 'schedule stopped'

type Finding = readonly [Law, string]

/** The broken laws, each with its cases. */
export type TimerFindings = Partial<Record<Law, string[]>>

/** Times are milliseconds since 1970. */
export interface TimerHistory {
  readonly issued: readonly Bill[]
  /** Committed or not. */
  readonly runs: readonly Run[]
  /** The runs that have committed. */
  readonly ends: readonly Run[]
  /** Each parked timer, as its last attempt. */
  readonly parked: readonly Run[]
  readonly ticks: readonly Tick[]
  /** The last deploy, and when the replicas before it had ended. */
  readonly deployed: { readonly version: number; readonly at: number }
  /** When the last fault had ended. */
  readonly calmAt: number
}

/** The part of a history that the books show. */
export function bookedTimers(calls: readonly Call[], books: Books): Pick<TimerHistory, 'issued' | 'ends' | 'ticks'> {
  const orders = new Map(calls.filter(({ fn }) => fn === 'bill').map(({ order }) => [order.id, order]))
  const ledgers = Object.values(books.ledgers)
  return {
    issued: [...entriesOf(books)].flatMap((id) => orders.get(id) ?? []).flatMap(billsOf),
    ends: ledgers.flatMap(({ ends }) => ends),
    ticks: ledgers.flatMap(({ ticks }) => ticks),
  }
}

export function lastAttemptOf({ id: callId, attempts, error, body }: StoredTimer): Run {
  const [fn, [{ id }]] = unpack(fromBytes(body)) as [Run['fn'], [Bill]]
  return { id, fn, attempt: attempts, callId, lastError: error }
}

export function auditTimers(history: TimerHistory): TimerFindings {
  const byLaw = Map.groupBy([...checkBills(history), ...checkSchedule(history)], ([law]) => law)
  return Object.fromEntries([...byLaw].map(([law, all]) => [law, all.slice(0, CASES_SHOWN).map(([, text]) => text)]))
}

/**
 * The runs that the outside world should not have seen while the store worked. No attempt runs twice, so a bill has at most
 * its `attempts` runs. Without kills, only a run that declines is followed by another.
 */
export function extraRuns(runs: readonly Run[], faults: 'drains and canaries' | 'kills'): Run[] {
  const byAttempt = Map.groupBy(runs, ({ id, fn, attempt }) => `${id} ${fn} ${attempt}`)
  const repeats = [...byAttempt.values()].flatMap((same) => same.slice(1))
  const beyond = runs.filter(({ fn, attempt }) => fn !== 'writeOff' && attempt > RETRIES[fn].attempts)
  const needless = runs.filter(({ lastError = 'declined' }) => !/declined|^DeadlineExceeded/.test(lastError))
  return [...repeats, ...beyond, ...(faults === 'kills' ? [] : needless)].slice(0, CASES_SHOWN)
}

/** Counts endings, to show what a run has covered. */
export function tallyTimers({ ends, parked, runs, ticks }: TimerHistory): Record<string, number> {
  return countWords([
    ...ends.map(({ fn, attempt }) => (fn === 'writeOff' ? 'otherwise' : attempt > 1 ? 'retried' : 'collected')),
    ...parked.map(() => 'parked'),
    ...runs.filter(({ lastError }) => lastError?.includes('during the attempt')).map(() => 'interrupted'),
    ...ticks.map(() => 'ticks'),
  ])
}

function* checkBills(history: TimerHistory): Generator<Finding> {
  const all = [...history.runs, ...history.ends, ...history.parked]
  const [runs, ends, parked] = [byBill(all), byBill(history.ends), byBill(history.parked)]
  for (const bill of history.issued) {
    yield* checkEnding(bill, ends.get(bill.id) ?? [], parked.get(bill.id) ?? [])
    yield* checkRuns(bill, runs.get(bill.id) ?? [])
    runs.delete(bill.id)
  }
  for (const id of runs.keys()) yield ['ran without cause', id]
  for (const sharing of Map.groupBy(all, ({ callId }) => callId).values())
    if (byBill(sharing).size > 1) yield ['callId shared', JSON.stringify(sharing)]
}

function* checkEnding(bill: Bill, ends: readonly Run[], parked: readonly Run[]): Generator<Finding> {
  const retry = RETRIES[bill.fn]
  const text = JSON.stringify({ bill, ends, parked })
  const writeOffs = ends.filter(({ fn }) => fn === 'writeOff')
  if (ends.length + parked.length === 0) yield ['never ended', text]
  if (ends.length + parked.length > 1) yield ['ended twice', text]
  if (('otherwise' in retry ? parked : writeOffs).length > 0) yield ['wrong ending', text]
  if (ends.some(({ fn, attempt }) => fn === bill.fn && attempt <= bill.failures)) yield ['wrong ending', text]
  if (parked.some(({ attempt }) => attempt < retry.attempts)) yield ['given up early', text]
}

function* checkRuns(bill: Bill, runs: readonly Run[]): Generator<Finding> {
  const { attempts } = RETRIES[bill.fn]
  const text = JSON.stringify(runs)
  if (runs.some(({ fn, attempt }) => fn === bill.fn && attempt > attempts)) yield ['too many attempts', text]
  if (runs.some(({ callId }) => callId !== runs[0]!.callId)) yield ['callId changed', text]
  // A kill can use up an attempt before its function runs, so only the error shows which was the last.
  const cause = runs.find(({ fn, attempt }) => fn === 'writeOff' && attempt === 1)?.lastError ?? ''
  if (Number(/declined in attempt (\d+)/.exec(cause)?.[1]) < attempts) yield ['given up early', text]
}

function* checkSchedule({ ticks, deployed, calmAt }: TimerHistory): Generator<Finding> {
  const { first, step } = secondsOf(deployed.version)
  for (const [time, same] of Map.groupBy(ticks, ({ scheduledAt }) => scheduledAt)) {
    const text = JSON.stringify(same)
    if (same.length > 1) yield ['schedule doubled', text]
    if (same.some(({ ranAt }) => ranAt < time)) yield ['schedule ran early', text]
    if (time > deployed.at && (time / 1_000) % step !== first) yield ['schedule ignored a deploy', text]
  }
  if (!hasRunSince(ticks, calmAt)) yield ['schedule stopped', `its last run was ${JSON.stringify(ticks.at(-1))}`]
}

export function hasRunSince(ticks: readonly Tick[], time: number): boolean {
  return ticks.some(({ scheduledAt }) => scheduledAt > time)
}

function byBill(runs: readonly Run[]): Map<string, Run[]> {
  return Map.groupBy(runs, ({ id }) => id)
}
