import { watch } from 'node:fs'

/**
 * Reads a directory now, at each file event and every `rescan` milliseconds, one read at a time. Returns a stop
 * function. Does not keep the process alive.
 */
export function watchEntries<Entries>(
  directory: string,
  rescan: number,
  read: (isRescan: boolean) => Promise<Entries>,
  deliver: (entries: Entries) => void,
): () => void {
  let stopped = false
  let reading = false
  let again = false
  let isRescanDue = false
  const run = async (): Promise<void> => {
    if (stopped) return
    again = reading
    if (reading) return
    reading = true
    const isRescan = isRescanDue
    isRescanDue = false
    // A failed read is retried at the next rescan.
    const entries = await read(isRescan).catch(() => undefined)
    reading = false
    if (entries !== undefined && !stopped) deliver(entries)
    if (again) await run()
  }
  const wake = (): void => void run()
  let watcher: ReturnType<typeof watch> | undefined
  const rewatch = (): void => {
    watcher?.close()
    try {
      watcher = watch(directory, { persistent: false }, wake)
      // For example the inotify limit. Rescans still find changes.
      watcher.on('error', () => watcher?.close())
    } catch {
      watcher = undefined
    }
  }
  rewatch()
  const timer = setInterval(() => {
    // A watch does not follow a directory that was removed and recreated.
    rewatch()
    isRescanDue = true
    wake()
  }, rescan)
  timer.unref()
  wake()
  return () => {
    stopped = true
    clearInterval(timer)
    watcher?.close()
  }
}
