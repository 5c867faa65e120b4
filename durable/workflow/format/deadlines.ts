// Decides by the stored times whether a wait or a nursery has timed out, however late the run goes on.
import { isCancelled } from './cancels.ts'
import { countChildren } from './read-run.ts'
import { awaitedNames, nurseryOf, type OpenNursery, type Run, type Wait } from './run.ts'

/** Whether an operation that waits can go on. */
export function isReady(run: Run, wait: Wait, now: number): boolean {
  const nursery = nurseryOf(run, wait.nursery)
  if (wait.type === 'join') return nursery!.open === 0
  if (now >= wait.until || isCancelled(run, wait.scopes)) return true
  if (wait.type === 'start') return nursery!.open < nursery!.atOnce
  if (wait.type === 'next') return nursery!.open === 0 || countChildren(nursery!).ended >= wait.ended!
  return hasSignal(run, wait)
}

function hasSignal({ unread }: Run, wait: Wait): boolean {
  return awaitedNames(wait).some((name) => unread.has(name))
}

/** Marks the waits and nurseries that have timed out. This runs before each message, so it sees the row as it was at each deadline. */
export function passDeadlines(run: Run, now: number): void {
  const { wait } = run
  if (wait?.type === 'receive' && now >= wait.until && !hasSignal(run, wait)) wait.hasTimedOut = true
  for (const nursery of run.nurseries) if (now >= deadlineOf(nursery)) passDeadline(run, nursery)
}

/** A nursery's deadline, or `Infinity` if the nursery is already cancelled or overdue. */
export function deadlineOf({ cause, isOverdue, deadline }: OpenNursery): number {
  return cause === undefined && isOverdue !== true ? deadline : Infinity
}

/** The nurseries among these scopes whose deadline has passed, so that no new operation may begin. */
export function overdueAround(run: Run, scopes: readonly string[]): OpenNursery[] {
  return run.nurseries.filter(({ id, isOverdue }) => isOverdue === true && scopes.includes(id))
}

/**
 * Takes a timeout back if the children ended in time, and only their reports were late. Call it for each late report.
 * @param isDecisive whether the child has failed the nursery or won its race
 */
export function undoTimeoutIfInTime(nursery: OpenNursery, isDecisive: boolean): void {
  if (nursery.cause !== 'timeout' || nursery.unreported === undefined) return
  nursery.unreported -= 1
  if (nursery.unreported > 0 && !isDecisive) return
  nursery.cause = undefined
  nursery.isOverdue = true
}

function passDeadline(run: Run, nursery: OpenNursery): void {
  const { wait } = run
  const wasReadyInTime =
    wait !== undefined && wait.type !== 'step' && wait.type !== 'start' && isReady(run, wait, nursery.deadline - 1)
  if (nursery.open === 0 && wasReadyInTime) nursery.isOverdue = true
  else nursery.cause = 'timeout'
  if (wait?.type === 'join' && wait.nursery === nursery.id) nursery.unreported = nursery.open
}
