import { constants } from 'node:fs'
import { link, lstat, open, readdir, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { isPidInUse, isRunning, ownStartTime } from '../../node/system/platform.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import {
  clearTemporaryFiles,
  codeOf,
  isDiskFull,
  namesIn,
  notWritten,
  openPrivateDirectory,
  renameOver,
  unlessMissing,
  writeBeside,
} from '../../node/files/private-files.ts'
import { readEntry, rendezvousLimits, type Announcement, type Entry } from './rendezvous-entry.ts'

/** Milliseconds within which two changes of a file may get the same time, on the coarsest file systems. */
const FILE_TIME_MS = 2_000

/**
 * Creates a rendezvous folder, its parent and its `roots/`, or checks that they are private.
 *
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 */
export async function openRendezvousFolder(folder: string): Promise<void> {
  for (const path of [dirname(folder), folder, join(folder, 'roots')]) await openPrivateDirectory(path)
  await clearTemporaryFiles(folder, await readdir(folder))
}

/** The peer id whose entry has this file name. Undefined for any other name. */
export function peerIdOfFile(name: string): string | undefined {
  return /^([^.].*)\.json$/.exec(name)?.[1]
}

/** Tells the versions of a file or directory apart. Undefined if it is missing, or too new for its time to do that. */
async function stampOf(path: string): Promise<string | undefined> {
  const now = Date.now()
  const stat = await lstat(path).catch(() => undefined)
  return stat && Math.abs(now - stat.ctimeMs) > FILE_TIME_MS ? `${stat.ino} ${stat.ctimeMs}` : undefined
}

/** An entry as it was last read. */
interface Seen {
  readonly text: string
  readonly entry: Entry
  readonly stamp: string | undefined
}

/** One folder of a `Rendezvous`, with a file for each running root. */
export class RendezvousDirectory {
  readonly roots: string
  /** Own entries by peer id, as they were announced. */
  readonly #own = new Map<string, string>()
  readonly #seen = new Map<string, Seen>()
  /** The last operation under way; never rejects. */
  #turn: Promise<void> = Promise.resolve()

  constructor(folder: string) {
    this.roots = join(folder, 'roots')
  }

  /** @param mayWait whether a full disk only delays the entry, until a rescan can write it */
  async announce({ peerId, addrs, name, hostPeer }: Announcement, mayWait = false): Promise<void> {
    const entry: Entry = { peerId, pid: process.pid, startedAt: ownStartTime(), addrs: [...addrs], name }
    const text = JSON.stringify({ ...entry, hostPeer })
    if (readEntry(text, peerId) === undefined || text.length > rendezvousLimits.entryBytes) {
      throw new InvalidArgument(
        `the root '${name}' cannot be announced with peer id '${peerId}' and ${addrs.length} addresses`,
      )
    }
    await this.#inTurn(async () => {
      const before = this.#own.get(peerId)
      this.#own.set(peerId, text)
      try {
        await this.#write(peerId, text, before !== undefined)
      } catch (error) {
        // A cleaner removed the folder. The next rescan writes the entry.
        if (codeOf(error) === 'ENOENT') return
        if (mayWait && isDiskFull(error)) return
        if (before === undefined) this.#own.delete(peerId)
        else this.#own.set(peerId, before)
        throw error
      }
    })
  }

  /** The other roots, as last read. An entry that has not changed stays the same object. */
  get known(): Entry[] {
    return [...this.#seen.values()].map(({ entry }) => entry)
  }

  /** Changes when a file of the folder or of `roots/` is added, replaced or removed. Undefined if that is unknown. */
  async stamp(): Promise<string | undefined> {
    const stamps = await Promise.all([dirname(this.roots), this.roots].map(stampOf))
    return stamps.includes(undefined) ? undefined : stamps.join()
  }

  /** Reads the files that are new, or with `'changed'` also replaced. Removes stale and invalid ones. */
  async entries(which: 'new' | 'changed' = 'changed'): Promise<Entry[]> {
    await this.#inTurn(async () => {
      const names = (await namesIn(this.roots)).sort()
      await clearTemporaryFiles(this.roots, names)
      const listed = names.slice(0, rendezvousLimits.entries).flatMap((name) => peerIdOfFile(name) ?? [])
      for (const peerId of new Set(this.#seen.keys()).difference(new Set(listed))) this.#seen.delete(peerId)
      const peerIds = listed.filter((peerId) => which === 'changed' || !this.#seen.has(peerId))
      const stamps = await Promise.all(peerIds.map((peerId) => stampOf(this.#file(peerId))))
      for (const [index, peerId] of peerIds.entries()) await this.#load(peerId, stamps[index])
    })
    return this.known
  }

  /** Reads the files of these roots, and of those whose process has gone. */
  async update(peerIds: Iterable<string>): Promise<void> {
    await this.#inTurn(async () => {
      const gone = this.known.filter(({ pid }) => !isPidInUse(pid)).map(({ peerId }) => peerId)
      for (const peerId of new Set([...peerIds, ...gone])) await this.#load(peerId, undefined)
    })
  }

  /** @param stamp the file's, taken before this read */
  async #load(peerId: string, stamp: string | undefined): Promise<void> {
    const seen = this.#seen.get(peerId)
    if (seen === undefined && this.#seen.size >= rendezvousLimits.entries) return
    if (this.#own.has(peerId)) return void this.#seen.delete(peerId)
    const text = stamp !== undefined && stamp === seen?.stamp ? seen.text : await this.#read(peerId)
    if (text === undefined) return void this.#seen.delete(peerId)
    const isKnown = text === seen?.text
    const entry = isKnown ? seen.entry : readEntry(text, peerId)
    // Start times are costly outside Linux, so each entry's is compared once.
    if (entry !== undefined && isRunning(entry.pid, isKnown ? null : entry.startedAt))
      return void this.#seen.set(peerId, { text, entry, stamp })
    this.#seen.delete(peerId)
    await this.#remove(peerId, text)
  }

  async forget(peerId: string): Promise<void> {
    const seen = this.#seen.get(peerId)
    if (seen === undefined || this.#own.has(peerId)) return
    await this.#remove(peerId, seen.text)
  }

  async close(): Promise<void> {
    await this.#inTurn(async () => {
      for (const [peerId, text] of this.#own) await this.#remove(peerId, text)
      this.#own.clear()
    })
  }

  /** Serialises operations, so that a restore cannot race with a removal, nor an older read with a newer one. */
  async #inTurn(operation: () => Promise<void>): Promise<void> {
    const turn = this.#turn.then(operation)
    this.#turn = turn.catch(() => {})
    await turn
  }

  /** Recreates this root's entry. A cleaner may have removed it, or a program whose dial failed. */
  async restore(): Promise<void> {
    await this.#inTurn(async () => {
      for (const [peerId, text] of this.#own) {
        if ((await this.#read(peerId)) === undefined) await this.#write(peerId, text, false)
      }
    })
  }

  #file(peerId: string): string {
    return join(this.roots, `${peerId}.json`)
  }

  /** Writes an entry atomically. */
  async #write(peerId: string, text: string, replace: boolean): Promise<void> {
    const temporary = await writeBeside(this.#file(peerId), text, { flush: false })
    try {
      if (replace) await renameOver(temporary, this.#file(peerId))
      else await this.#place(temporary, peerId)
    } finally {
      await unlessMissing(unlink(temporary))
    }
  }

  /** Creates an entry, replacing only one whose process is gone. */
  async #place(temporary: string, peerId: string): Promise<void> {
    for (let attempt = 0; attempt < 10; attempt++) {
      try {
        await link(temporary, this.#file(peerId))
        return
      } catch (error) {
        if (codeOf(error) !== 'EEXIST') throw notWritten(this.#file(peerId), error)
      }
      const text = await this.#read(peerId)
      if (text === undefined) continue
      const entry = readEntry(text, peerId)
      if (entry !== undefined && entry.pid !== process.pid && isRunning(entry.pid, entry.startedAt)) {
        throw new GreenroomError(
          'IDENTITY_IN_USE',
          `process ${entry.pid} ('${entry.name}') is already running with the identity ${peerId}: end it, or start this one under another name or with a fresh identity`,
        )
      }
      await this.#remove(peerId, text)
    }
    throw new GreenroomError('RENDEZVOUS_UNUSABLE', `${this.#file(peerId)} keeps being replaced by other processes`)
  }

  /** An entry's text: undefined if the file is missing, empty if it is unreadable or too large. */
  async #read(peerId: string): Promise<string | undefined> {
    try {
      const handle = await open(this.#file(peerId), constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
      try {
        const stat = await handle.stat()
        return stat.isFile() && stat.size <= rendezvousLimits.entryBytes ? await handle.readFile('utf8') : ''
      } finally {
        await handle.close()
      }
    } catch (error) {
      // That says nothing about the entry, which would be removed as invalid.
      if (shortageOf(error) !== undefined) throw error
      return codeOf(error) === 'ENOENT' ? undefined : ''
    }
  }

  /** Removes an entry unless it changed since it was read. */
  async #remove(peerId: string, text: string): Promise<void> {
    // Without a descriptor to read it, this root's own entry counts as unchanged, and a later scan removes another's.
    if ((await this.#read(peerId).catch(() => this.#own.get(peerId))) !== text) return
    // A directory of that name is left alone.
    await unlink(this.#file(peerId)).catch(() => {})
    this.#seen.delete(peerId)
  }
}
