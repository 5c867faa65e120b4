import { createHash, randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rename, rm, stat } from 'node:fs/promises'
import { uptime } from 'node:os'
import { dirname, join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import {
  clearTemporaryFiles,
  codeOf,
  isDenied,
  namesIn,
  readPrivateFile,
  renameOver,
  replacePrivateFile,
  syncDirectory,
  unlessMissing,
  writeBeside,
} from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import { isRunning, ownStartTime, pidScope } from '../../node/system/platform.ts'
import { storedSeatShape } from '../core/state/roll-shape.ts'
import { type FoundSeat, isOwnLoneRoll, isPrivate, type StoredSeat } from '../core/state/seat-state.ts'

/*
 * A machine's seat is the file `seat/<turn>.<holder>/seat.json`. A root takes it by renaming the folder. Only one of
 * several renames succeeds, and the former holder can then neither write the file nor find its folder.
 */

/** The file in which an elector keeps its votes. @limit Internal */
export const MAX_SEAT_FILE_BYTES = 1024 * 1024
const FILE = 'seat.json'

/** The durable part of a seat, as one root uses it. */
export interface SeatFile {
  /** For messages. */
  readonly path: string
  /** What it held when it was opened. */
  readonly found: FoundSeat
  isHeld(): boolean
  /** Takes the seat if the root `from` has it, or none that runs. */
  take(from: string): Promise<FoundSeat>
  /** Resolves once the content is on disk. */
  write(stored: StoredSeat): Promise<void>
  /** Leaves the seat to the next root. */
  close(): Promise<void>
}

/** A seat that has never voted. */
export function newSeat(): StoredSeat {
  return { id: randomBytes(8).toString('hex'), term: 0, offset: 0 }
}

/** Opens the machine's seat in the first of these folders that can be written, and takes it if it is free. */
export async function openSeatFile(
  [folder, ...others]: readonly string[],
  peerId: string,
): Promise<SeatFile | 'memory'> {
  if (folder === undefined) return 'memory'
  const file = new MachineSeat(folder, peerId)
  try {
    file.found = await file.take('')
  } catch (error) {
    if (!isDenied(error)) throw error
    areaLog('discovery').debug(`no seat can be kept in ${folder}: ${describeError(error)}`)
    const { seen } = file
    if (seen?.roll === undefined || isOwnLoneRoll(seen)) return await openSeatFile(others, peerId)
    // A second seat would replace this one, which would elect by its old roll once it can be written again.
    file.found = { stored: seen, turn: 0 }
  }
  return file
}

class MachineSeat implements SeatFile {
  readonly path: string
  found!: FoundSeat
  /** What the last attempt to take it has read. */
  seen: StoredSeat | undefined
  readonly #peerId: string
  #turn = 0
  #isFlushed = false

  constructor(path: string, peerId: string) {
    this.path = path
    this.#peerId = peerId
  }

  isHeld(): boolean {
    return this.#turn > 0 && existsSync(this.#folder(this.#turn))
  }

  async take(from: string): Promise<FoundSeat> {
    for (let attempt = 1; ; attempt++) {
      const found = await this.#tryToTake(from)
      if (found !== undefined) return found
      // Each further attempt means that another root has just renamed the folder.
      if (attempt === MAX_ATTEMPTS) throw new Error(`${this.path} holds no seat that can be read: move it aside`)
    }
  }

  async write(stored: StoredSeat): Promise<void> {
    const file = join(this.#folder(this.#turn), FILE)
    const text = JSON.stringify(stored)
    // What a machine has told only itself need not outlast a power cut.
    if (isPrivate(stored, this.#peerId)) return await renameOver(await writeBeside(file, text, { flush: false }), file)
    await replacePrivateFile(file, text)
    if (!this.#isFlushed) await Promise.all([this.path, dirname(this.path)].map(syncDirectory))
    this.#isFlushed = true
  }

  async close(): Promise<void> {
    // A seat that stays in this root's name is taken once its process has ended.
    await rename(this.#folder(this.#turn), join(this.path, `${this.#turn}.${this.#peerId}`)).catch(() => {})
  }

  async #tryToTake(from: string): Promise<FoundSeat | undefined> {
    const name = (await namesIn(this.path)).find((one) => /^\d+\./.test(one))
    if (name === undefined) return await this.#create()
    const folder = join(this.path, name)
    const [turn, holder, ...process] = name.split('.')
    const seen = await readSeat(folder)
    this.seen = seen
    const hasEnded = await hasProcessEnded(folder, process, seen)
    if (!hasEnded && holder !== from && seen !== undefined) return { stored: seen, turn: 0, holder }
    if (seen === undefined && !existsSync(folder)) return undefined
    const own = Number(turn) + 1
    if ((await unlessMissing(renameOver(folder, this.#folder(own)).then(() => true))) === undefined) return undefined
    this.#turn = own
    const taken = this.#folder(own)
    await clearTemporaryFiles(taken, await namesIn(taken))
    // The former holder may have written until the rename.
    return { stored: (await readSeat(taken)) ?? (await this.#replace()), turn: own, holder, hasEnded }
  }

  /** The seat appears with its file, or not at all. */
  async #create(): Promise<FoundSeat | undefined> {
    const stored = newSeat()
    const temporary = `${this.path}.${this.#peerId}`
    const file = join(temporary, nameOf(1, this.#peerId), FILE)
    try {
      await mkdir(dirname(file), { recursive: true, mode: 0o700 })
      await rename(await writeBeside(file, JSON.stringify(stored), { flush: false }), file)
      await rename(temporary, this.path)
    } catch (error) {
      await rm(temporary, { recursive: true, force: true })
      if (codeOf(error) === 'ENOTEMPTY' || existsSync(this.path)) return undefined
      throw error
    }
    this.#turn = 1
    return { stored, turn: 1 }
  }

  /** A seat that has lost its votes must not vote again, so the machine gets another. */
  async #replace(): Promise<StoredSeat> {
    const stored = newSeat()
    await this.write(stored)
    areaLog('discovery').warn(
      `the votes in ${this.path} were damaged, so this machine counts as a new one in elections`,
    )
    return stored
  }

  #folder(turn: number): string {
    return join(this.path, nameOf(turn, this.#peerId))
  }
}

const MAX_ATTEMPTS = 20

function nameOf(turn: number, peerId: string): string {
  return [turn, peerId, ownScope(), process.pid, ownStartTime() ?? ''].join('.')
}

let scope: string | undefined

function ownScope(): string {
  scope ??= createHash('sha256').update(pidScope()).digest('hex').slice(0, 8)
  return scope
}

/** Whether the holder has left the seat or exited. Of one in another container or boot, the system cannot tell. */
async function hasProcessEnded(
  folder: string,
  process: readonly string[],
  seat: StoredSeat | undefined,
): Promise<boolean> {
  const [itsScope, pid, startedAt] = process
  if (itsScope === undefined) return true
  if (itsScope === ownScope()) return !isRunning(Number(pid), startedAt || null)
  // A machine that has met no other shares its folder with none, so a folder from before this boot is its own.
  const changedAt = (await unlessMissing(stat(folder)))?.ctimeMs ?? Infinity
  return seat?.roll?.isLone === true && changedAt < Date.now() - uptime() * 1_000
}

async function readSeat(folder: string): Promise<StoredSeat | undefined> {
  const bytes = await readPrivateFile(join(folder, FILE), MAX_SEAT_FILE_BYTES)
  return v.tryReadJson(storedSeatShape, new TextDecoder().decode(bytes))
}
