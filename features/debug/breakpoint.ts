import { areaLog } from '../../node/actor/log.ts'
import { debugHooks } from '../../rpc/debug-hooks.ts'

/** Milliseconds between warnings, so that a breakpoint in a loop does not flood the log. */
const WARN_EVERY_MS = 10_000
let warnedAt = Number.NEGATIVE_INFINITY

/**
 * Stops the calling task and opens a debugger prompt with its variables. The actor goes on serving other calls, and the
 * deadlines that depend on this task wait.
 *
 * The prompt opens in the terminal of a program that runs with `debug: true`, or in an attached `greenroom debug`. With
 * neither, this logs a warning and resolves at once. It never rejects.
 *
 * @example
 * ```ts
 * if (total < 0) await breakpoint()
 * ```
 */
export async function breakpoint(): Promise<void> {
  const stopped = debugHooks?.breakpoint()
  if (stopped !== undefined) return await stopped
  if (performance.now() - warnedAt < WARN_EVERY_MS) return
  warnedAt = performance.now()
  const site: { stack?: string } = {}
  Error.captureStackTrace(site, breakpoint)
  const place = String(site.stack).split('\n')[1]?.trim() ?? ''
  areaLog('nursery').warn(
    `breakpoint() ${place} was skipped, because nobody is attached: use 'greenroom run --debug' in a terminal, or 'greenroom debug ACTOR'`,
  )
}
