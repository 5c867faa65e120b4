// Data is moved here and replaced by a link, never copied. So a process that still runs keeps working on the same files
// as its successor, and a failed release leaves nothing to undo.
import fs from 'node:fs'
import { dirname, extname, join, sep } from 'node:path'
import { flush, replaceFile } from '../../../node/files/replace-file.ts'
import { statOf } from '../cache/stored-files.ts'
import { isWithin, outermost } from './copy-spec.ts'
import type { Copy } from './copy.ts'
import { databaseOf, exists, isReachable, listFiles, makeParent, remove, removeEmptyFolders } from './files.ts'
import { copyShipped } from './fill-copy.ts'

interface Source {
  /** `leftover`: the copy of a release that no longer runs. */
  readonly from: 'running' | 'leftover'
  readonly when: (copy: Copy, path: string) => boolean
}

/** Where a newly persisted path gets its data, the best source first. One that collides with an earlier one stays. */
const SOURCES: readonly Source[] = [
  { from: 'running', when: hasWritten },
  { from: 'leftover', when: hasWritten },
  // The running release has not written to the file yet, but may have it open.
  { from: 'running', when: (copy, path) => exists(copy.inRoot(path)) },
]

/** The data of one deployment that outlasts its versions. Paths are relative to the project's root. */
export class PersistedData {
  readonly folder: string

  constructor(folder: string) {
    this.folder = folder
  }

  has(path: string): boolean {
    return exists(join(this.folder, path))
  }

  /** Whether an absolute path is a link to this data. */
  isLink(file: string): boolean {
    return statOf(file)?.isSymbolicLink() === true && fs.readlinkSync(file).startsWith(this.folder + sep)
  }

  /** Fills the persisted paths of a new copy: from the {@link SOURCES}, and then with shipped files. */
  fill(copy: Copy, running: Copy | undefined, leftovers: readonly Copy[]): void {
    const added = copy.record.persist.filter((path) => !isWithin(path, running?.record.persist ?? []))
    const copies = { running: running === undefined ? [] : [running], leftover: leftovers }
    if (running !== undefined) this.link(running)
    for (const path of added) this.#adoptFromSources(path, copies)
    this.#seed(copy, running)
    // The running release gets a link also for a path that it lacks. If the new one fails, it may create that later.
    if (running !== undefined) for (const path of added) this.#adopt(running, path)
  }

  /** Makes a copy's links. If a file or folder is in the place of one, it moves here first. */
  link(copy: Copy): void {
    for (const path of outermost([...copy.record.persist, ...copy.record.adopted])) {
      if (!this.#canLink(copy, path)) continue
      const [place, target] = [copy.inRoot(path), join(this.folder, path)]
      const found = statOf(place)
      fs.mkdirSync(dirname(target), { recursive: true, mode: 0o700 })
      if (found === undefined || found.isSymbolicLink()) makeLink(place, target)
      else if (!this.#isOnSameDisk(copy)) continue
      else if (found.isFile()) moveFile(place, target)
      else if (!this.#collides(copy, path)) this.#moveFolder(place, target)
    }
  }

  #adoptFromSources(path: string, copies: Readonly<Record<Source['from'], readonly Copy[]>>): void {
    for (const { from, when } of SOURCES) {
      for (const copy of copies[from]) {
        if (!when(copy, path)) continue
        if (from === 'leftover') this.#adoptLeftovers(copy, path)
        else this.#adopt(copy, path)
      }
    }
  }

  #adopt(copy: Copy, path: string): void {
    if (!this.#canAdopt(copy, path)) return
    // The record comes first, so that the next start completes an interrupted move.
    copy.save({ adopted: outermost([...copy.record.adopted, path]) })
    this.link(copy)
  }

  #adoptLeftovers(left: Copy, path: string): void {
    if (!this.#canAdopt(left, path)) return
    // SQLite needs the journal of a killed process. That of a running one must stay where its writer will delete it.
    const journal = `${path}-journal`
    if (exists(left.inRoot(journal))) move(left.inRoot(journal), join(this.folder, journal))
    this.#adopt(left, path)
  }

  #canAdopt(copy: Copy, path: string): boolean {
    if (!this.#canLink(copy, path) || statOf(copy.inRoot(path))?.isSymbolicLink() === true) return false
    return this.#isOnSameDisk(copy) && !this.#collides(copy, path)
  }

  #canLink(copy: Copy, path: string): boolean {
    return isReachable(copy.folder, copy.fromRoot(path))
  }

  #isOnSameDisk(copy: Copy): boolean {
    fs.mkdirSync(this.folder, { recursive: true, mode: 0o700 })
    return fs.statSync(this.folder).dev === fs.statSync(copy.folder).dev
  }

  /** Folders are merged only if they share no file name, since a mix of two databases is corrupt. */
  #collides(copy: Copy, path: string): boolean {
    const files = listFiles(copy.inRoot(''), path).filter((file) => !this.isLink(copy.inRoot(file)))
    return files.some((file) => this.has(databaseOf(file)) || this.has(file) || !isReachable(this.folder, file))
  }

  #moveFolder(place: string, target: string): void {
    if (exists(target)) {
      for (const file of listFiles(place)) {
        if (this.isLink(join(place, file))) fs.unlinkSync(join(place, file))
        else move(join(place, file), join(target, file))
      }
      removeEmptyFolders(place)
    } else fs.renameSync(place, target)
    // A running process may have made the folder again. Its files move later, or are named as left behind.
    if (!exists(place)) fs.symlinkSync(target, place, 'junction')
    flush(dirname(target))
  }

  /** Adds the shipped files that the data lacks. One that the running copy brought too was deleted on purpose. */
  #seed(copy: Copy, running: Copy | undefined): void {
    const { persisted } = copy
    const seeds = [...copy.shipped.values()].filter((file) => {
      if (!isWithin(databaseOf(file.path), persisted)) return false
      const path = copy.toRoot(file.path)
      const wasSeeded = running?.shipped.has(running.fromRoot(path)) === true && isWithin(path, running.record.persist)
      return !wasSeeded && !this.has(path) && !this.has(databaseOf(path))
    })
    for (const file of seeds) {
      const target = join(this.folder, copy.toRoot(file.path))
      fs.mkdirSync(dirname(target), { recursive: true, mode: 0o700 })
      replaceFile(target, (temporary) => copyShipped(copy, file, temporary))
      flush(dirname(target))
    }
  }
}

function hasWritten(copy: Copy, path: string): boolean {
  const files = [path, `${path}-wal`].flatMap((one) => listFiles(copy.folder, copy.fromRoot(one)))
  return files.some((file) => copy.untouchedTime(file) === undefined)
}

/** A path that does not exist yet is taken for a file if it has an extension. The application creates it through the link. */
function makeLink(place: string, target: string): void {
  if (!exists(target) && extname(target) === '') fs.mkdirSync(target)
  if (statOf(place)?.isSymbolicLink() === true && fs.readlinkSync(place) === target) return
  const isFolder = fs.statSync(target, { throwIfNoEntry: false })?.isDirectory() === true
  replaceFile(place, (temporary) => fs.symlinkSync(target, temporary, isFolder ? 'junction' : 'file'))
}

/** The file never vanishes from its place. It replaces older data: a program that saves by renaming replaces our link. */
function moveFile(place: string, target: string): void {
  const [file, stored] = [fs.statSync(place), statOf(target)]
  if (stored !== undefined && stored.ino !== file.ino) {
    if (!stored.isFile() || stored.mtimeMs > file.mtimeMs) return
    for (const ending of ['-wal', '-shm', '-journal', '']) remove(target + ending)
  }
  // SQLite follows the link, and looks for its side files beside the target.
  const endings = ['-wal', '-shm', ''].filter((ending) => exists(place + ending) && !exists(target + ending))
  for (const ending of endings) fs.linkSync(place + ending, target + ending)
  makeLink(place, target)
  for (const ending of ['-wal', '-shm']) remove(place + ending)
  flush(dirname(target))
}

function move(from: string, to: string): void {
  makeParent(to)
  fs.renameSync(from, to)
}
