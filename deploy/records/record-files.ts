// The deployment records of a host: one file for each. docs/internals/rollouts.md describes the format.
import { rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { unescape } from 'node:querystring'
import { GreenroomError } from '../../node/errors/errors.ts'
import {
  clearTemporaryFiles,
  isDiskFull,
  namesIn,
  openPrivateDirectory,
  readPrivateFile,
  replacePrivateFile,
  syncDirectory,
} from '../../node/files/private-files.ts'
import { decodeUtf8 } from '../../node/input/decode-utf8.ts'
import * as shape from '../../node/input/shapes.ts'
import { releasesOf, type StoredRecord } from './deployment.ts'
import { STORED_RECORD } from './shapes.ts'
import { upgradeRecord } from './upgrade-record.ts'

/** The format that is written. Format 1 has the same fields, but no start script or settings. */
const RECORD_FORMAT = 2
/** One record. A larger one counts as damaged. @limit Internal */
const MAX_RECORD_BYTES = 64 * 2 ** 20
/** Disk space that a host sets aside, so that it can record an undeploy when its disk is full. @limit Internal */
const RESERVE_BYTES = 2 ** 20
const FORMAT = shape.object({ format: shape.count })
const FILE_NAME = /^((?:[a-z0-9_-]|%[0-9A-F]{2})+)\.json$/

export class RecordFiles {
  readonly #folder: string
  readonly #reserve: string

  /** @param kept the mesh's folder of kept files */
  constructor(kept: string) {
    this.#folder = join(kept, 'deployments')
    this.#reserve = join(kept, 'reserve')
  }

  /** The names of all deployments. Other files, such as backups, are ignored. */
  async names(): Promise<string[]> {
    const files = await namesIn(this.#folder)
    await clearTemporaryFiles(this.#folder, files)
    return files.flatMap((file) => {
      const name = unescape(FILE_NAME.exec(file)?.[1] ?? '')
      return fileOf(name) === file && name !== '' ? name : []
    })
  }

  /** Returns undefined if there is no such file. @throws GreenroomError with the path and the cure */
  async read(name: string): Promise<StoredRecord | undefined> {
    const path = this.#pathOf(name)
    const refuse = (why: string): Error => new GreenroomError('DEPLOYMENT_UNREADABLE', `${path} ${why}`)
    const damaged = (why: string): Error => refuse(`is damaged (${why}): restore it, or move it aside and deploy again`)
    const bytes = await readPrivateFile(path, MAX_RECORD_BYTES)
    if (bytes === undefined) return undefined
    let stored: unknown
    try {
      stored = JSON.parse(decodeUtf8(bytes, path))
    } catch {
      throw damaged('it is not JSON')
    }
    const { format } = shape.read(FORMAT, stored, damaged)
    if (format < 1 || format > RECORD_FORMAT)
      throw refuse(
        `has format ${format}, and this release reads 1 to ${RECORD_FORMAT}: upgrade greenroom, or move it aside`,
      )
    const record = upgradeRecord(shape.read(STORED_RECORD, stored, damaged))
    if (record.name !== name) throw damaged('it names another deployment')
    const stores = (id: string | undefined): boolean =>
      id === undefined || record.secrets?.some((one) => one.id === id) === true
    if (!releasesOf(record).every(({ settings }) => stores(settings?.variables?.id)))
      throw damaged('it lacks variables')
    return record
  }

  async write(record: StoredRecord): Promise<void> {
    await openPrivateDirectory(this.#folder)
    const text = JSON.stringify({ format: RECORD_FORMAT, ...record }, null, 2)
    const replace = async (): Promise<void> => await replacePrivateFile(this.#pathOf(record.name), `${text}\n`)
    try {
      await replace()
    } catch (error) {
      if (!isDiskFull(error)) throw error
      await rm(this.#reserve, { force: true })
      await replace()
    } finally {
      await this.#refillReserve()
    }
  }

  async remove(name: string): Promise<void> {
    await rm(this.#pathOf(name), { force: true })
    await syncDirectory(await openPrivateDirectory(this.#folder))
  }

  async #refillReserve(): Promise<void> {
    const { size = 0 } = (await stat(this.#reserve).catch(() => undefined)) ?? {}
    if (size >= RESERVE_BYTES) return
    // On a full disk it takes what there is, and the next write tries again.
    await writeFile(this.#reserve, Buffer.alloc(RESERVE_BYTES - size), { flag: 'a', mode: 0o600 }).catch(() => {})
  }

  #pathOf(name: string): string {
    return join(this.#folder, fileOf(name))
  }
}

/** Capitals are escaped too, because some file systems ignore case. */
function fileOf(name: string): string {
  const escape = (letter: string): string => Buffer.from(letter).toString('hex').toUpperCase().replaceAll(/../g, '%$&')
  return `${name.replaceAll(/[^a-z0-9_-]/gu, escape)}.json`
}
