// A command's work may outlast its process, as with `tee >(gzip)`. Such a helper still has the command's output open.
import type { ChildProcess } from 'node:child_process'
import { visible } from '../../node/actor/safe-text.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'

/** The wait for helpers that hold a program's output is reported after this long. After a failure it ends then. @limit Internal */
const HELD_OUTPUT_MS = 5_000
/** Helpers that a warning names. @limit Internal */
const MAX_NAMED_HELPERS = 5

/** How a command treats the helpers that outlive it. */
export interface HelperPolicy {
  /** The longest wait for those that hold its output. */
  readonly waitMs: number
  /** @param text continues a sentence that begins with the command */
  readonly warn: (text: string) => void
}

/**
 * Waits until no process has the output of an exited child open. Something else must read that output.
 *
 * @param stopped ends the wait
 */
export async function untilOutputCloses(
  child: ChildProcess,
  { waitMs, warn }: HelperPolicy,
  stopped: Promise<void>,
  listHelpers: () => readonly string[],
): Promise<void> {
  const open = [child.stdout!, child.stderr!].filter((output) => !output.destroyed)
  const closed = Promise.all(open.map(async (output) => await new Promise((resolve) => output.once('close', resolve))))
  const notice = setInterval(() => {
    // Unread output means that the reader is slow, and says nothing of the writers.
    if (child.exitCode !== 0 || open.every((output) => output.destroyed || output.readableLength > 0)) return
    clearInterval(notice)
    const bound = waitMs === Infinity ? '' : ` for up to ${waitMs / 1_000} s`
    const cure = "If that is a daemon, stop it in the script, or start it with '>/dev/null 2>&1'"
    warn(`has exited, but a helper still holds its output, and is waited for${bound}${show(listHelpers())}. ${cure}`)
  }, HELD_OUTPUT_MS)
  await waitAtMost(child.exitCode === 0 ? waitMs : HELD_OUTPUT_MS, Promise.race([closed, stopped]))
  clearInterval(notice)
}

/** The text for {@link HelperPolicy.warn} when helpers are about to be ended. */
export function describeLeftHelpers(helpers: readonly string[]): string {
  return `has left a helper running, which is ended now${show(helpers)}. If its work matters, let the script 'wait' for it`
}

function show(helpers: readonly string[]): string {
  if (helpers.length === 0) return ''
  const more = helpers.length > MAX_NAMED_HELPERS ? ` and ${helpers.length - MAX_NAMED_HELPERS} more` : ''
  return ` (running: ${visible(helpers.slice(0, MAX_NAMED_HELPERS).join(', '))}${more})`
}
