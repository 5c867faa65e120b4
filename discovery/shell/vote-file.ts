import { createHash } from 'node:crypto'
import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { stateDirectory, userDirectory } from '../../node/system/platform.ts'
import { declareQuorum, MAX_ELECTORS } from '../core/state/quorum.ts'
import { storedSeatShape } from '../core/state/roll-shape.ts'
import { hasSeat } from '../core/state/roll.ts'
import type { FoundSeat, StoredSeat } from '../core/state/seat-state.ts'
import { MAX_TERM_OFFSET } from '../core/state/term-offset.ts'
import {
  clearTemporaryFiles,
  isDiskFull,
  openPrivateDirectory,
  readPrivateFile,
  replacePrivateFile,
} from '../../node/files/private-files.ts'
import { lockForProcess, type ProcessLock } from '../../node/files/process-lock.ts'
import * as v from '../../node/input/shapes.ts'
import { SHORTEST_PROFILE } from '../records/profile.ts'
import { MAX_SEAT_FILE_BYTES, newSeat, type SeatFile } from './seat-file.ts'

/** Where the seat of a declared elector is kept. */
export interface VoteFileOptions {
  readonly mesh: string
  /** The elector's name. The file belongs to the name, not to a peer id. */
  readonly name: string
  readonly quorum: readonly string[] | number
  /** Default `$XDG_STATE_HOME`, else `~/.local/state`. */
  readonly stateDir?: string | undefined
}

/**
 * Opens and locks `<state directory>/greenroom-<uid>/<mesh>/votes/<hash of the name>.json`, with mode 0600 in
 * directories of mode 0700.
 *
 * @throws GreenroomError `VOTES_IN_USE` when another process has the lock, `VOTES_CORRUPT` when the file is damaged,
 *   `VOTES_UNUSABLE` when it cannot be read or locked, as on a read-only or full disk
 */
export async function openVoteFile(options: VoteFileOptions, peerId: string): Promise<SeatFile> {
  const { mesh, name, stateDir = stateDirectory() } = options
  const hash = createHash('sha256').update(name).digest('hex')
  try {
    await mkdir(stateDir, { recursive: true, mode: 0o700 })
    const user = await openPrivateDirectory(userDirectory(stateDir))
    const directory = await openPrivateDirectory(join(await openPrivateDirectory(join(user, mesh)), 'votes'))
    const lock = await lockForProcess(join(directory, `${hash}.lock`))
    if (typeof lock === 'number') {
      throw new GreenroomError(
        'VOTES_IN_USE',
        `process ${lock} is elector '${name}' of mesh '${mesh}' already: end it, or give this one another name`,
      )
    }
    try {
      await clearTemporaryFiles(directory, await readdir(directory))
      const path = join(directory, `${hash}.json`)
      const bytes = await readPrivateFile(path, MAX_SEAT_FILE_BYTES)
      const found = bytes === undefined ? { stored: newSeat() } : readSeat(decode(bytes, name, path), options)
      return new VoteFile(path, { name, peerId }, { ...found, turn: 1, hasEnded: true }, lock)
    } catch (error) {
      await lock.release()
      throw error
    }
  } catch (error) {
    if (error instanceof GreenroomError && error.code.startsWith('VOTES_')) throw error
    const cure = isDiskFull(error) ? 'a disk with free space' : 'a directory that this user owns'
    throw new GreenroomError(
      'VOTES_UNUSABLE',
      `the votes of elector '${name}' cannot be kept in ${stateDir}: ${describeError(error)}; set arbiter.stateDir or XDG_STATE_HOME to ${cure}`,
      { cause: error },
    )
  }
}

/** An elector's durable votes, locked for this process. */
class VoteFile implements SeatFile {
  readonly path: string
  readonly found: FoundSeat
  readonly #owner: Owner
  readonly #lock: ProcessLock
  #isLost = false

  constructor(path: string, owner: Owner, found: FoundSeat, lock: ProcessLock) {
    this.path = path
    this.found = found
    this.#owner = owner
    this.#lock = lock
  }

  isHeld(): boolean {
    return !this.#isLost
  }

  async take(): Promise<never> {
    throw this.#lost()
  }

  async write(stored: StoredSeat): Promise<void> {
    await this.#checkLock()
    await replacePrivateFile(this.path, encode(stored, this.#owner))
    // If the lock was lost during the write, another process could contradict this vote.
    await this.#checkLock()
  }

  async close(): Promise<void> {
    await this.#lock.release()
  }

  async #checkLock(): Promise<void> {
    this.#isLost ||= !(await this.#lock.isHeld())
    if (this.#isLost) throw this.#lost()
  }

  #lost(): GreenroomError {
    return new GreenroomError(
      'VOTES_IN_USE',
      `the lock of elector '${this.#owner.name}' was taken from this process: ${this.path} belongs to another one now`,
    )
  }
}

interface Owner {
  readonly name: string
  readonly peerId: string
}

/** The fields beside `seat` and `holder` are those that the last release reads. */
function encode(seat: StoredSeat, { name, peerId }: Owner): string {
  const { id, term, offset } = seat
  const roll =
    seat.roll?.seats
      .map((one) => one.name)
      .slice(0, MAX_ELECTORS)
      .sort() ?? []
  const votes = {
    roll,
    settled: hasSeat(seat.roll, id) && seat.roll?.isFounding !== true,
    term,
    offset,
    candidate: null,
  }
  const body = JSON.stringify({ version: 1, elector: name, ...votes, seat, holder: peerId })
  return `${body}\n${checksum(body)}\n`
}

/** A file without a seat lists the electors' names, which become the ids of their seats. It does not tell its last promise. */
function readSeat(
  votes: v.Infer<typeof votesShape>,
  { name, quorum }: VoteFileOptions,
): Pick<FoundSeat, 'stored' | 'holder'> {
  const { seat, holder, roll: names, settled, term, offset = 0 } = votes
  if (seat !== undefined) return { stored: seat, holder }
  const profile = SHORTEST_PROFILE.name
  const kept = { term, offset, boundTo: term === 0 ? undefined : { peerId: 'unknown', inc: 0, profile } }
  if (!settled) return { stored: { ...newSeat(), ...kept } }
  const seats = names.map((id) => ({ id, name: id, at: [] }))
  const electorate = declareQuorum(typeof quorum === 'number' ? names.length : names).name
  return { stored: { id: name, ...kept, roll: { term: 0, serial: 0, seats, isNamed: false, profile, electorate } } }
}

const votesShape = v.object({
  roll: v.list(v.string, MAX_ELECTORS),
  settled: v.boolean,
  term: v.count,
  offset: v.optional(v.integer(0, MAX_TERM_OFFSET)),
  seat: v.optional(storedSeatShape),
  holder: v.optional(v.string),
})

function decode(bytes: Uint8Array, name: string, path: string): v.Infer<typeof votesShape> {
  const [body = '', sum, end] = new TextDecoder().decode(bytes).split(/\r?\n/)
  if (sum !== checksum(body) || end !== '') throw corrupt(path, name, 'its checksum is wrong')
  const stored = JSON.parse(body) as Record<string, unknown>
  const { version, elector } = stored
  if (version !== 1) throw corrupt(path, name, `its version is ${JSON.stringify(version)}, this program knows 1`)
  if (elector !== name) throw corrupt(path, name, `it belongs to elector ${JSON.stringify(elector)}`)
  return v.read(votesShape, stored, (why) => corrupt(path, name, why))
}

function checksum(body: string): string {
  return createHash('sha256').update(body).digest('hex')
}

function corrupt(path: string, name: string, why: string): GreenroomError {
  return new GreenroomError(
    'VOTES_CORRUPT',
    `the vote file of elector '${name}' cannot be trusted, ${why}: delete ${path}, and the elector votes again when the others have given it its seat back`,
  )
}
