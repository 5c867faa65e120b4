import { constants } from 'node:fs'
import { link, open, readdir, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { isRunning, ownStartTime } from '../../node/system/platform.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import {
  clearTemporaryFiles,
  codeOf,
  namesIn,
  notWritten,
  openPrivateDirectory,
  renameOver,
  unlessMissing,
  writeBeside,
} from '../../node/files/private-files.ts'
import { readEntry, rendezvousLimits, type Announcement, type Entry } from './rendezvous-entry.ts'

/**
 * Creates a rendezvous folder, its parent and its `roots/`, or checks that they are private.
 *
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 */
export async function openRendezvousFolder(folder: string): Promise<void> {
  for (const path of [dirname(folder), folder, join(folder, 'roots')]) await openPrivateDirectory(path)
  await clearTemporaryFiles(folder, await readdir(folder))
}

/** One folder of a `Rendezvous`, with a file for each running root. */
export class RendezvousDirectory {
  readonly roots: string
  /** Own entries by peer id, as they were announced. */
  readonly #own = new Map<string, string>()
  /** The last text read for each peer id. */
  readonly #seen = new Map<string, string>()
  /** The last write under way; never rejects. */
  #writing: Promise<void> = Promise.resolve()

  constructor(folder: string) {
    this.roots = join(folder, 'roots')
  }

  async announce({ peerId, addrs, name, hostPeer }: Announcement): Promise<void> {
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
        if (before === undefined) this.#own.delete(peerId)
        else this.#own.set(peerId, before)
        throw error
      }
    })
  }

  async entries(): Promise<Entry[]> {
    const found: Entry[] = []
    const names = (await namesIn(this.roots)).sort()
    await clearTemporaryFiles(this.roots, names)
    for (const name of names.slice(0, rendezvousLimits.entries)) {
      if (name.startsWith('.') || !name.endsWith('.json')) continue
      const peerId = name.slice(0, -'.json'.length)
      if (this.#own.has(peerId)) continue
      const text = await this.#read(peerId)
      if (text === undefined) continue
      const entry = readEntry(text, peerId)
      // Start times are costly outside Linux, so each entry's is compared once.
      const isChecked = this.#seen.get(peerId) === text
      if (entry === undefined || !isRunning(entry.pid, isChecked ? null : entry.startedAt)) {
        await this.#remove(peerId, text)
        continue
      }
      this.#seen.set(peerId, text)
      found.push(entry)
    }
    for (const peerId of this.#seen.keys()) {
      if (!found.some((entry) => entry.peerId === peerId)) this.#seen.delete(peerId)
    }
    return found
  }

  async forget(peerId: string): Promise<void> {
    const seen = this.#seen.get(peerId)
    if (seen === undefined || this.#own.has(peerId)) return
    await this.#remove(peerId, seen)
  }

  async close(): Promise<void> {
    await this.#inTurn(async () => {
      for (const [peerId, text] of this.#own) await this.#remove(peerId, text)
      this.#own.clear()
    })
  }

  /** Serialises writes, so that a restore cannot race with a removal. */
  async #inTurn(write: () => Promise<void>): Promise<void> {
    const turn = this.#writing.then(write)
    this.#writing = turn.catch(() => {})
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
