import { showCount, showMs, visible } from '../kit/output/text.ts'
import { type Finding, ok, problem, warning } from '../kit/views/finding.ts'
import { BACKLOG_TIMES, type EntityStats } from '../../telemetry/entity-stats.ts'
import { OVERDUE_MS } from '../../durable/admin/work.ts'
import { STORE_PAGE } from '../../durable/store/format.ts'
import { heldKeyLines, quoted, showFailure } from './timer-texts.ts'

const CHECK = 'timers'
/** Replaces `OVERDUE_MS` while a function has held a key for over this long. A hung call loses its key after a minute. */
const BLOCKED_MS = 10_000

/** One replica's part of a kind. */
interface Share extends EntityStats {
  /** Escaped. */
  readonly replica: string
}

/** Judges the timers and sends of each kind, across the replicas that have answered. */
export function judgeTimers(all: readonly Share[]): Finding[] {
  return [...Map.groupBy(all, ({ kind }) => visible(kind))].flatMap(([kind, shares]) => {
    const findings = [
      ...judgeParked(kind, shares),
      ...judgeFailing(kind, shares),
      ...judgeOverdue(kind, shares),
      ...judgeBacklogs(kind, shares),
    ]
    if (findings.length > 0) return findings
    const names = new Set(shares.flatMap(({ schedules }) => schedules.map(({ name }) => name)))
    const schedules = names.size === 0 ? '' : `; it has ${showCount(names.size, 'schedule')}`
    return [ok(CHECK, `no replica reports failing, parked or overdue work of '${kind}'${schedules}`)]
  })
}

/** Reports parked timers and sends. Unlike failing or overdue ones, they get no further attempt by themselves. */
function judgeParked(kind: string, shares: readonly Share[]): Finding[] {
  const count = shares.reduce((sum, { parkedTimers }) => sum + parkedTimers, 0)
  if (count === 0) return []
  const remedy = `'greenroom entities failing ${kind}' lists the errors; remove their cause and run 'greenroom entities retry ${kind} --all', or give up with 'greenroom entities drop ${kind} KEY'. ${howToOpenStore(shares)}`
  return [problem(CHECK, `'${kind}' has ${showWork(count, 'parked')}${exampleOf(shares, true)}`, remedy)]
}

function judgeFailing(kind: string, shares: readonly Share[]): Finding[] {
  const count = shares.reduce((sum, { failingTimers }) => sum + failingTimers, 0)
  if (count === 0) return []
  const remedy = `'greenroom entities failing ${kind}' lists the errors; once their cause is gone, wait for the next attempt or run 'greenroom entities retry ${kind} KEY'. ${howToOpenStore(shares)}`
  return [warning(CHECK, `'${kind}' has ${showWork(count, 'failing')}${exampleOf(shares, false)}`, remedy)]
}

function judgeOverdue(kind: string, shares: readonly Share[]): Finding[] {
  const remedy =
    "a slow function, its 'limits' or a backlog holds it up: lower that function's timeoutMs in 'retries', spread the work over more keys, or add replicas"
  return shares.filter(isOverdue).map((share) => {
    const { replica, timerDelayMs, waitingTimers } = share
    const [held] = heldKeyLines(share)
    const what = `'${kind}' has ${showWork(waitingTimers, 'waiting')} at ${replica}`
    return warning(
      CHECK,
      `${what}, overdue by up to ${showMs(timerDelayMs)}${held === undefined ? '' : ` (${held})`}`,
      remedy,
    )
  })
}

function judgeBacklogs(kind: string, shares: readonly Share[]): Finding[] {
  const behind = shares
    .flatMap(({ schedules }) => schedules)
    .filter(({ overlap, overlaps }) => overlap === 'queue' && overlaps >= BACKLOG_TIMES)
  const remedy = `give it overlap: 'skip'; 'greenroom entities drop ${kind} KEY --waiting' deletes the backlog, with the key's other work`
  return Array.from(new Set(behind.map(({ name }) => name)), (name) =>
    warning(
      CHECK,
      `the schedule ${quoted(name)} of '${kind}' builds up a backlog, because its runs do not finish in time`,
      remedy,
    ),
  )
}

function isOverdue({ timerDelayMs, heldKeys }: Share): boolean {
  const isBlocked = heldKeys.some(({ heldMs }) => heldMs > BLOCKED_MS)
  return timerDelayMs > (isBlocked ? BLOCKED_MS : OVERDUE_MS)
}

/** `greenroom entities` opens the store itself, and the machine that runs `doctor` may not know it. */
function howToOpenStore(shares: readonly Share[]): string {
  return shares.some(({ store }) => store.startsWith('sqlite:'))
    ? "These commands open the store's file, so run them on a replica's machine, with --store or GREENROOM_STORE if it is not the mesh's own file"
    : 'These commands open the store, so give them its URL with --store or GREENROOM_STORE'
}

/** Says "at least" for a full page, because replicas count only one page of the store. */
function showWork(count: number, state: string): string {
  return `${count >= STORE_PAGE ? 'at least ' : ''}${count} ${state} ${count === 1 ? 'timer or send' : 'timers and sends'}`
}

function exampleOf(shares: readonly Share[], wantsParked: boolean): string {
  const failure = shares.flatMap(({ failures }) => failures).find(({ isParked }) => isParked === wantsParked)
  return failure === undefined ? '' : ` (${showFailure(failure)})`
}
