import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { shortageOf } from '../../node/system/shortage.ts'

/** File descriptors that must be free to start an actor. @limit Internal */
// A process takes up to 12 while it starts, and a thread 10.
const SPARE_FILES = 16

/**
 * Fails a start before it runs out of descriptors halfway. Node then leaks a process's pipes and caches a failed import,
 * and a thread waits for a connection that its parent cannot accept.
 *
 * @throws Error with the code `EMFILE` or `ENFILE`
 */
export function checkSpareFiles(): void {
  const opened: number[] = []
  try {
    while (opened.length < SPARE_FILES) opened.push(openSync(devNull, 'r'))
  } catch (error) {
    // A sandbox may forbid the file.
    if (shortageOf(error) === undefined) return
    const { code } = error as NodeJS.ErrnoException
    throw Object.assign(new Error(`${code}: fewer than ${SPARE_FILES} file descriptors are free`), { code })
  } finally {
    for (const fd of opened) closeSync(fd)
  }
}
