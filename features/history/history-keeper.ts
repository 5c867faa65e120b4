import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { msUntilStopDeadline } from '../../nursery/runtime/stop-deadline.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { holdableWait } from '../../nursery/runtime/teardown.ts'
import { CopySender } from './copy-sender.ts'
import { openLogKey } from './store/history-files.ts'
import { hasUrgentEntries, sealSpool } from './store/seal-spool.ts'
import { SegmentLog } from './store/segment-log.ts'

/** How often new entries are sealed into the history log and copied to other machines. @limit Internal */
const SEAL_INTERVAL_MS = 1_000
/**
 * The interval of sealing in a mesh of over 16 roots, while the only new entries are `up`, `suspected` and `refuted`.
 * @limit Internal
 */
// Every host records those. Sealing and copying one everywhere costs more than a root's start.
const SEAL_SIGHTINGS_MS = 30_000
const FEW_ROOTS = 16
/**
 * How long a stopping root waits for sealing and copying. After a signal, it uses at most a quarter of the time that is
 * left.
 * @limit Internal
 */
const HISTORY_FLUSH_MS = 400

/** A root's background work on its host's store. A failure is logged once, and the next round tries again. */
export class HistoryKeeper {
  readonly #runtime: ActorRuntime
  readonly #writer: HistoryWriter
  /** Outlives the actor's scope, because the entries about its stop must be copied too. */
  readonly #scope: CancelScope
  readonly #timer: NodeJS.Timeout
  #key: Identity | undefined
  #sender: CopySender | undefined
  #sealing: Promise<void> | undefined
  #sealedAt = -Infinity
  #hasFailed = false

  constructor(runtime: ActorRuntime, writer: HistoryWriter) {
    this.#runtime = runtime
    this.#writer = writer
    this.#scope = CancelScope.beside(runtime.scope)
    this.#timer = setInterval(() => {
      if (this.#sealing === undefined) void this.#onTimer()
    }, SEAL_INTERVAL_MS).unref()
  }

  /** The host's signing key. If the store was deleted meanwhile, a new log begins. */
  async key(): Promise<Identity> {
    const { directory } = this.#writer
    if (this.#key !== undefined && existsSync(join(directory, 'logs', this.#key.peerId))) return this.#key
    const key = await openLogKey(directory)
    if (key.peerId !== this.#key?.peerId)
      this.#sender = new CopySender(this.#runtime, new SegmentLog(directory, key.peerId))
    this.#key = key
    return key
  }

  async flush(): Promise<void> {
    await holdableWait(Math.min(HISTORY_FLUSH_MS, spareMs()), this.#round())
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#scope.cancel('the root has stopped')
    await holdableWait(spareMs(), this.#seal())
  }

  async #onTimer(): Promise<void> {
    const isLarge = this.#runtime.discovery.state.liveness.rings.others >= FEW_ROOTS
    const mayWait = isLarge && this.#isCopied() && performance.now() - this.#sealedAt < SEAL_SIGHTINGS_MS
    // Sealing reports a spool that cannot be read.
    if (mayWait && !(await hasUrgentEntries(this.#writer.directory).catch(() => true))) return
    if (!this.#scope.cancelled) await this.#round()
  }

  #isCopied(): boolean {
    return !this.#hasFailed && this.#sender?.isUpToDate === true
  }

  async #round(): Promise<void> {
    await this.#seal()
    if (!this.#scope.cancelled) await this.#scope.run(async () => await this.#sender?.send())
  }

  /** A seal that is under way may have missed the latest entries, so another follows it. */
  async #seal(): Promise<void> {
    await this.#sealing
    this.#sealing ??= this.#sealOnce().finally(() => {
      this.#sealing = undefined
    })
    await this.#sealing
  }

  async #sealOnce(): Promise<void> {
    try {
      await sealSpool({ writer: this.#writer, key: await this.key(), host: hostname() })
      this.#sealedAt = performance.now()
      this.#hasFailed = false
    } catch (error) {
      if (!this.#hasFailed)
        areaLog('nursery').warn(`the history in ${this.#writer.directory} cannot be sealed: ${describeError(error)}`)
      this.#hasFailed = true
    }
  }
}

/** A slow disk or keeper must not use up a signalled root's time. Its entries are safe in the spool. */
function spareMs(): number {
  return msUntilStopDeadline() / 4
}
