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
 * At the prompt:
 *
 * - After an error or `breakpoint()`, you can change objects, and variables that closures share. Assigning to a plain
 *   local variable changes only a copy. To change such a variable, stop with `debugger`.
 * - After `debugger`, `await` does not work at the prompt.
 * - A line with several statements and `await` prints a value only if its last part is an expression after a semicolon.
 * - A variable that you declare lasts only for that line. Keep values on `globalThis`.
 * - A stream that you `retry` starts again from its first item. An `answer` becomes its last item.
 * - An embedded root, a subprocess, or a direct write to the file descriptor can print over the prompt. Use
 *   `greenroom debug` from another terminal then.
 *
 * Variables are not shown:
 *
 * - for functions that are waiting at an `await`, including the callers in other actors;
 * - for errors that are thrown during a step, or beyond the first 100 errors in a second;
 * - if V8 has optimised them away.
 *
 * Stopping an actor:
 *
 * - An idle actor pauses only at its next timer or message. If none of your code runs at that moment, expressions see
 *   only globals.
 * - A child's top-level code runs before the debugger attaches. To debug that code, set `GREENROOM_INSPECT` to the
 *   actor's name.
 * - To pause a root on another machine, that machine must be able to dial yours.
 * - A blocked actor is interrupted through its hosting root. If the actor requires grants and that root does not, the
 *   root cannot check the right `debug`. You can then interrupt the actor only on that host, as the root's user.
 *
 * If several actors have stopped, they take turns at the prompt, and `skip` goes to the next. `up` and `down` select a
 * frame, and `sticky` keeps the source on the screen. To end the program, press Ctrl-C twice.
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
