import { watch } from 'node:fs'
import { dirname } from 'node:path'
import { describeError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { isDenied } from '../../node/files/private-files.ts'
import { openRendezvousFolder, RendezvousDirectory } from './rendezvous-directory.ts'
import type { Announcement, Entry, ResidentRootOffer } from './rendezvous-entry.ts'

export type { Entry } from './rendezvous-entry.ts'

/** Milliseconds between checks for changed entries and for files that a cleaner removed. */
export const RESCAN_MS = 2_000

export interface RendezvousOptions {
  /** More folders to register in and to read. They may be missing or read-only. */
  readonly mirrors?: readonly string[]
  /** Recreates other files of the main folder. Called at each rescan, once the folder exists and is private. */
  readonly afterRepair?: () => Promise<void>
  /** Default {@link RESCAN_MS}. */
  readonly rescan?: number
}

/** The list of one user's running roots of one mesh on one machine. */
export class Rendezvous {
  /** The main folder, then the mirrors. */
  readonly folders: readonly string[]
  readonly #main: RendezvousDirectory
  readonly #all: readonly RendezvousDirectory[]
  readonly #options: RendezvousOptions
  readonly #watches = new Set<() => void>()
  readonly #listeners = new Set<(entries: readonly Entry[]) => void>()
  /** The entries that a watch last reported. */
  #latest: readonly Entry[] | undefined
  #announced: Announcement | undefined
  #offer: Pick<Announcement, 'hostPeer'> = {}
  #repairing: Promise<void> | undefined
  #isClosed = false

  constructor(folder: string, options: RendezvousOptions = {}) {
    this.folders = [...new Set([folder, ...(options.mirrors ?? [])])]
    this.#all = this.folders.map((path) => new RendezvousDirectory(path))
    this.#main = this.#all[0]!
    this.#options = options
  }

  /**
   * Registers this root, or updates its entry. Announce before reading `entries`: then of two programs that start at the
   * same moment at least one sees the other.
   *
   * @throws GreenroomError `IDENTITY_IN_USE` when another running process has announced this peer id
   */
  async announce(announcement: Announcement): Promise<void> {
    this.#announced = announcement
    for (const directory of this.#all) {
      if (this.#isClosed) return
      await directory.announce({ ...announcement, ...this.#offer }).catch((error: unknown) => {
        if (directory === this.#main || !isDenied(error)) throw error
      })
    }
  }

  /** Adds a resident root's offer to this root's entry. */
  async offer(hostPeer: ResidentRootOffer): Promise<void> {
    this.#offer = { hostPeer }
    if (this.#announced !== undefined) await this.announce(this.#announced)
  }

  /** The other running roots. Removes stale and invalid entries. */
  async entries(): Promise<Entry[]> {
    const found = new Map<string, Entry>()
    for (const directory of this.#all)
      for (const entry of await directory.entries()) if (!found.has(entry.peerId)) found.set(entry.peerId, entry)
    return [...found.values()]
  }

  /** Calls back with the entries now and after each change, and recreates removed files. Returns a stop function. */
  watch(onChange: (entries: Entry[]) => void): () => void {
    let last: string | undefined
    const read = async (isRescan: boolean): Promise<Entry[]> => {
      this.#repairing = this.#repair(isRescan)
      await this.#repairing
      return await this.entries()
    }
    const unwatch = watchEntries(this.#main.roots, this.#options.rescan ?? RESCAN_MS, read, (entries) => {
      const now = JSON.stringify(entries)
      if (now === last) return
      last = now
      onChange(entries)
      this.#latest = entries
      for (const listener of this.#listeners) listener(entries)
    })
    const stop = (): void => {
      this.#watches.delete(stop)
      unwatch()
    }
    this.#watches.add(stop)
    return stop
  }

  /** Shares the reports of a running {@link watch}, starting with its latest. Returns a function that unsubscribes. */
  onChange(listener: (entries: readonly Entry[]) => void): () => void {
    this.#listeners.add(listener)
    if (this.#latest !== undefined) listener(this.#latest)
    return () => void this.#listeners.delete(listener)
  }

  /** Removes the entry of a root that refused a dial, unless it changed since it was read. A live root restores it. */
  async forget(peerId: string): Promise<void> {
    for (const directory of this.#all.toReversed()) await directory.forget(peerId)
  }

  /** Stops watching and removes this root's entry. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const stop of this.#watches) stop()
    await this.#repairing
    // Others watch the main folder, so it changes last.
    for (const directory of this.#all.toReversed()) await directory.close()
  }

  /** Restores this root's entry at each file event, and folders and other files at a rescan. */
  async #repair(isRescan: boolean): Promise<void> {
    for (const directory of this.#all) {
      try {
        if (isRescan) await openRendezvousFolder(dirname(directory.roots))
        await directory.restore()
        if (isRescan && directory === this.#main) await this.#options.afterRepair?.()
      } catch (error) {
        // After a logout the runtime directory is missing until the next login.
        areaLog('discovery').debug(`${directory.roots} cannot be restored yet: ${describeError(error)}`)
      }
    }
  }
}

/**
 * Reads a directory now, at each file event and every `rescan` milliseconds, one read at a time. Returns a stop
 * function. Does not keep the process alive.
 */
function watchEntries<Entries>(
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
