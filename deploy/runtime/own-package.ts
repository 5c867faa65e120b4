// An instance loads parts of greenroom from the disk, and its root expects them to be of its own build.
import { hash } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import { packageAround } from '../../rpc/functions/package-path.ts'

/** How often a host looks whether its package was replaced. @limit Internal */
const PACKAGE_CHECK_MS = 5_000

const REPLACED = 'another build of greenroom or Node was installed on this host while its root ran'
const CURE = "restart the root, as with 'sudo greenroom install'"

/** Notices when another build is installed over the one that this process runs. */
class OwnPackage {
  /** Restarts the root. Without it, instances start with the other build's files. It rejects if it cannot. */
  restartRoot: (() => Promise<void>) | undefined
  /** Together they identify a build. None in a source checkout. */
  readonly #files: readonly string[]
  readonly #build: string
  /** The files' inodes and times at the last look, so that they are read only after a change. */
  #stamp: string
  #isReplaced = false

  constructor(folder: string) {
    const isCheckout = existsSync(join(folder, 'index.ts'))
    this.#files = isCheckout ? [] : [join(folder, 'package.json'), join(folder, 'dist/boot/library.js')]
    this.#stamp = this.#readStamp()
    this.#build = this.#readBuild()
  }

  /** It warns when that becomes true. */
  isReplaced(): boolean {
    try {
      this.#look()
    } catch (error) {
      // A lack of descriptors says nothing about the files.
      if (shortageOf(error) === undefined) throw error
    }
    return this.#isReplaced
  }

  /** Returns a function that stops looking. */
  watch(): () => void {
    if (this.#files.length === 0) return () => {}
    const timer = setInterval(() => this.isReplaced(), PACKAGE_CHECK_MS).unref()
    return () => clearInterval(timer)
  }

  /** Call it before a command's change. @throws GreenroomError `PACKAGE_REPLACED` */
  requireUnchanged(): void {
    if (this.isReplaced()) throw new GreenroomError('PACKAGE_REPLACED', `${REPLACED}: ${CURE}, and try again`)
  }

  /** Whether the root must restart before an instance can. */
  blocksStarts(): boolean {
    return this.restartRoot !== undefined && this.isReplaced()
  }

  /** Call it before an instance starts. @throws GreenroomError `PACKAGE_REPLACED` if the root restarts instead */
  async beforeStart(): Promise<void> {
    if (!this.blocksStarts()) return
    await this.restartRoot!()
    throw new GreenroomError('PACKAGE_REPLACED', `${REPLACED}, so the root restarts first`)
  }

  #look(): void {
    const stamp = this.#readStamp()
    if (stamp === this.#stamp) return
    const isReplaced = this.#readBuild() !== this.#build
    if (isReplaced && !this.#isReplaced) areaLog('deploy').warn(`${REPLACED}, so it takes no deploys: ${CURE}`)
    this.#stamp = stamp
    this.#isReplaced = isReplaced
  }

  #readStamp(): string {
    return this.#describeFiles((file) => {
      const { ino, ctimeMs } = statSync(file)
      return `${ino} ${ctimeMs}`
    })
  }

  #readBuild(): string {
    return this.#describeFiles((file) => hash('sha1', readFileSync(file)))
  }

  #describeFiles(describe: (file: string) => string): string {
    // Instances are started with this Node, and the launcher of `install` can find another.
    if (process.env['GREENROOM_LAUNCHER'] !== undefined && !existsSync(process.execPath)) return 'without Node'
    try {
      return this.#files.map(describe).join()
    } catch (error) {
      if (shortageOf(error) !== undefined) throw error
      // A package that is gone or half installed is another build too.
      return 'unreadable'
    }
  }
}

export const ownPackage: OwnPackage = new OwnPackage(packageAround(import.meta.dirname)!.folder)
