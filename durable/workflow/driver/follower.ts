// Serves one `follow()`. The values are in the memory of the run's driver, which is usually on this replica.
import { areaLog } from '../../../node/actor/log.ts'
import { pause } from '../../../node/async/wait-at-most.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { Watches } from '../../feed/watches.ts'
import { isAnswer, type Refusal, type Reply } from '../../kind/protocol.ts'
import { FOLLOW, hasEnded } from '../../kind/run-state.ts'
import { toBytes } from '../../store/format.ts'
import type { Row } from '../../transaction/cache.ts'
import { refuseUser } from '../../transaction/user-access.ts'
import type { Drivers } from './drivers.ts'
import { decodeRun, type RunRef } from '../format/local-calls.ts'
import { driverOf, type Run } from '../format/run.ts'
import { showRun } from '../format/show-run.ts'

const FORWARD_AGAIN_MS = 250

export interface FollowerOptions {
  readonly runtime: ActorRuntime
  readonly watches: Watches
  readonly drivers: Drivers
  readonly ref: RunRef
  readonly user: string | undefined
  /** Set if another replica is the caller. The follower then yields only values that are emitted here. */
  readonly isForwarded: boolean
}

/** Each reply has an encoded value, or null when the run has ended. If the stream ends without null, the caller asks again. */
export class Follower {
  readonly #options: FollowerOptions
  #run: Run | undefined
  #end: Refusal | null | undefined
  /** The replica whose values are being forwarded. The scope is cancelled when the run gets another driver. */
  #forwarding: { readonly peerId: string; readonly scope: CancelScope } | undefined

  constructor(options: FollowerOptions) {
    this.#options = options
  }

  async *follow(): AsyncGenerator<Reply, void> {
    const { drivers, watches, ref, isForwarded } = this.#options
    const scope = currentScope()
    const [emissions, release] = drivers.useEmissions(ref.path)
    const { changed } = emissions
    emissions.followers += 1
    let position = emissions.start
    const stop = watches.listen(ref.path, {
      onRow: (row) => {
        this.#onRow(row)
        changed.notify()
      },
      onEnd: (why) => {
        this.#finish(why)
        changed.notify()
      },
    })
    const canProceed = (): boolean =>
      this.#end !== undefined ||
      (this.#run !== undefined && (position < emissions.end || hasEnded(this.#run) || this.#isElsewhere()))
    try {
      for (;;) {
        await untilCancelled(scope, changed.until(canProceed))
        if (this.#end) return yield this.#end
        const next = this.#run && emissions.next(position)
        position = next?.[1] ?? emissions.end
        if (next !== undefined) yield [next[0]]
        else if (this.#end === null) return
        else if (hasEnded(this.#run!)) return yield [null]
        else if (!this.#isElsewhere()) continue
        else if (isForwarded) return
        else yield* this.#forward(this.#remoteDriver()!, scope)
      }
    } finally {
      stop()
      emissions.followers -= 1
      release()
    }
  }

  #onRow({ state }: Row): void {
    const { ref, user } = this.#options
    const run = decodeRun(state === undefined ? undefined : toBytes(state))
    const refusal = user === undefined ? undefined : refuseUser({ ...ref, name: FOLLOW, user }, () => showRun(run))
    if (refusal !== undefined) return this.#finish(refusal)
    this.#run = run
    const driver = driverOf(run)
    // A driver that has stopped by itself still has its last values to send.
    if (driver !== undefined && driver.peerId !== this.#forwarding?.peerId) this.#forwarding?.scope.cancel()
  }

  #finish(why: Refusal | null): void {
    this.#end ??= why
    this.#forwarding?.scope.cancel()
  }

  /** Whether the next values will not be emitted here. A run without a driver will get one at its key's usual replica. */
  #isElsewhere(): boolean {
    return this.#remoteDriver() !== undefined || (this.#options.isForwarded && this.#driver() === undefined)
  }

  /** The peer id of the run's driver, if it has one. */
  #driver(): string | undefined {
    return this.#run && driverOf(this.#run)?.peerId
  }

  #remoteDriver(): string | undefined {
    const peerId = this.#driver()
    return peerId === this.#options.runtime.self.id ? undefined : peerId
  }

  /** Passes on the values of a step that has begun before its key moved here. */
  async *#forward(peerId: string, outer: CancelScope): AsyncGenerator<Reply, void> {
    const { runtime, ref } = this.#options
    const record = runtime.discovery.state.registry.get(peerId)
    const scope = new CancelScope(runtime.scope)
    const unlink = outer.onCancel((reason) => scope.cancel(reason))
    this.#forwarding = { peerId, scope }
    try {
      const portal = record && runtime.rpc.portal({ name: record.name, id: peerId, addresses: record.addrs })
      // This replica has checked the user's access, so the request goes out in a scope without a user.
      const replies = portal && scope.run(() => portal.stream(`${ref.kind.name}#${FOLLOW}`, [ref.key, true]))
      for await (const reply of (replies ?? []) as AsyncIterable<Reply>) {
        if (!isAnswer(reply) || reply[0] === null) break
        yield reply
      }
    } catch (error) {
      // If that replica is lost, the run gets another driver, whose attempt begins anew.
      areaLog('store').debug(`the values of a run could not be forwarded: ${describeError(error)}`)
    } finally {
      this.#forwarding = undefined
      unlink()
      scope.close()
    }
    if (this.#remoteDriver() === peerId) await pause(FORWARD_AGAIN_MS, { timer: startRealTimer, scopes: [outer] })
  }
}
