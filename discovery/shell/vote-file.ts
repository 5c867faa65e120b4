import { createHash } from 'node:crypto'
import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { stateDirectory, userDirectory } from '../../node/system/platform.ts'
import { MAX_ELECTORS, type PersistedVotes } from '../core/state/quorum.ts'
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

/** The file in which an elector keeps its votes. @limit Internal */
export const MAX_VOTE_FILE_BYTES = 64 * 1024

/** Where the votes of an elector are kept. */
export interface VoteFileOptions {
  readonly mesh: string
  /** The elector's name. The file belongs to the name, not to a peer id. */
  readonly name: string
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
export async function openVoteFile({ mesh, name, stateDir = stateDirectory() }: VoteFileOptions): Promise<VoteFile> {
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
      const bytes = await readPrivateFile(path, MAX_VOTE_FILE_BYTES)
      return new VoteFile(path, name, bytes === undefined ? undefined : decode(bytes, name, path), lock)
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
export class VoteFile {
  readonly path: string
  /** The content at opening; undefined for a new file. */
  readonly votes: PersistedVotes | undefined
  readonly #name: string
  readonly #lock: ProcessLock
  #writing: Promise<void> = Promise.resolve()

  constructor(path: string, name: string, votes: PersistedVotes | undefined, lock: ProcessLock) {
    this.path = path
    this.votes = votes
    this.#name = name
    this.#lock = lock
  }

  /** Resolves once the votes are flushed to disk. Writes are serialised. */
  async write(votes: PersistedVotes): Promise<void> {
    const turn = this.#writing.then(async () => await this.#replace(encode(votes, this.#name)))
    this.#writing = turn.catch(() => {})
    await turn
  }

  /** Waits for a write under way and unlocks the file. */
  async close(): Promise<void> {
    await this.#writing
    await this.#lock.release()
  }

  /** Replaces the file atomically. */
  async #replace(text: string): Promise<void> {
    await this.#checkLock()
    await replacePrivateFile(this.path, text)
    // If the lock was lost during the write, another process could contradict this vote.
    await this.#checkLock()
  }

  async #checkLock(): Promise<void> {
    if (await this.#lock.isHeld()) return
    throw new GreenroomError(
      'VOTES_IN_USE',
      `the lock of elector '${this.#name}' was taken from this process: ${this.path} belongs to another one now`,
    )
  }
}

function encode({ roll, settled, term, offset, candidate }: PersistedVotes, name: string): string {
  const body = JSON.stringify({ version: 1, elector: name, roll, settled, term, offset, candidate })
  return `${body}\n${checksum(body)}\n`
}

const votesShape = v.object({
  roll: v.list(v.string, MAX_ELECTORS),
  settled: v.boolean,
  term: v.count,
  offset: v.optional(v.integer(0, MAX_TERM_OFFSET)),
  candidate: v.nullable(v.object({ peerId: v.string, inc: v.count })),
})

function decode(bytes: Uint8Array, name: string, path: string): PersistedVotes {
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
    `the vote file of elector '${name}' cannot be trusted, ${why}: delete ${path}, and the elector votes again when it has heard from all the others`,
  )
}
