import { areaLog } from '../../../node/actor/log.ts'
import { pollUntil } from '../../../node/async/poll-until.ts'
import { type GreenroomError, LimitExceeded } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { DrainParticipant } from '../../../nursery/runtime/drain-participant.ts'
import { Task } from '../../../rpc/callee/task.ts'
import { checkArguments } from '../../../rpc/functions/check-arguments.ts'
import type { KeysStats } from '../../../telemetry/live-stats.ts'
import { addLiveStats } from '../../live/stats.ts'
import { keyMoved } from '../kind/key-moved.ts'
import type { Envelope, Kind, KindFunction } from '../kind/kind.ts'
import { shardOf } from '../kind/shard-of.ts'
import { Owner } from './owner.ts'
import { type KeyRequest, serveCall, serveStream } from './serve.ts'
import type { Shard } from './shard.ts'

/** Open keys of one kind at one owner. A call that would open another throws, but a move does not. @limit Live state */
export const MAX_OPEN_KEYS = 100_000
/** The closed keys of one kind at one owner, with 256 bytes for each. A call to a new key then throws. @limit Live state */
export const MAX_CLOSED_KEY_BYTES = 256 * 1024 * 1024
/** The drain of an owner of keys that has no `drainMs`. @limit Live state */
const KEYS_DRAIN_MS = 10_000
/** The parts of a drain by which the tasks of keys must have ended, and their `close`. The rest is for the parcels. */
const TASKS_SHARE = 0.7
const CLOSE_SHARE = 0.9
/** Admitted calls that an owner remembers. The successor of a forgotten one is sent again. */
const ADMITTED_SLOTS = 16_384

/** A kind at an actor that owns keys of it: admits its calls, and hands it over in a drain. */
export class ServedKind implements DrainParticipant {
  readonly owner: Owner
  readonly drainMs: number
  readonly isRequired = true
  userCode: string | undefined
  /** The serials of recent calls, each at its remainder. */
  readonly #admitted = new Float64Array(ADMITTED_SLOTS)
  readonly #streaming = new CancelScope()

  constructor(runtime: ActorRuntime, kind: Kind) {
    this.owner = new Owner(runtime, kind)
    this.drainMs = runtime.options.drainMs ?? KEYS_DRAIN_MS
    runtime.drain.participants.add(this)
    void runtime.options.tellParent?.({ type: 'needsDrain', ms: this.drainMs })
    runtime.atEnd(addLiveStats(runtime, () => this.#stats()))
  }

  /** Returns the result, a promise of it, or the items of a stream. */
  serve(fn: KindFunction, envelope: Envelope, args: readonly unknown[]): unknown {
    if (fn.kind === 'value') return serveCall(this.#admit(fn, envelope, args))
    return serveStream(() => this.#admit(fn, envelope, args), this.#streaming)
  }

  /** The paths of the keys that the running call of a key is calling. */
  waitsOf(key: string): readonly string[] {
    return this.owner.holdings[shardOf(key)]!.shard?.keys.get(key)?.task?.waits ?? []
  }

  /** Hands over all shards. The last owner keeps them, because the calls that the drain awaits may need them. */
  async onBegin(ms: number): Promise<void> {
    const { owner } = this
    this.#cancelAfter(TASKS_SHARE * ms, owner.patience.forTasks)
    this.#cancelAfter(CLOSE_SHARE * ms, owner.patience.forClose)
    owner.setStatus('draining')
    this.userCode = `the hand-over of the keys of '${owner.kind.name}'`
    try {
      await pollUntil(() => !owner.hasHeir || owner.hasHandedOver)
      this.userCode = undefined
    } finally {
      this.#streaming.cancel('the owner of its key stops')
    }
  }

  async onEnd(): Promise<void> {
    const { holdings, kind, hasHandedOver } = this.owner
    const counts = holdings.map(({ shard, succession }) =>
      shard ? shard.keys.size + shard.closed.size : (succession.parcel?.keys.length ?? 0),
    )
    const count = counts.reduce((sum, one) => sum + one)
    if (count === 0 || hasHandedOver) return
    const keys = count === 1 ? '1 key' : `${count} keys`
    areaLog('keys').warn(`no other owner has taken ${keys} of '${kind.name}', whose state ends with this actor`)
    for (const holding of holdings) holding.handOver()
    await Promise.all(holdings.map(async ({ closed }) => await closed))
  }

  #cancelAfter(ms: number, patience: CancelScope): void {
    const timer = startRealTimer(ms, () => patience.cancel('the drain time is nearly over'))
    this.owner.runtime.atEnd(() => clearTimeout(timer))
  }

  /** Takes a call only after the one that its caller has sent before it. Large arguments or an interceptor can delay that. */
  #admit(fn: KindFunction, [serial, after, isNested, key]: Envelope, given: readonly unknown[]): KeyRequest {
    const task = currentTask()
    task.key = key
    task.started = false
    const refuse = (): GreenroomError => {
      this.#admitted[serial % ADMITTED_SLOTS] = 0
      return keyMoved(this.owner.kind.name, key, 'the call has not run')
    }
    const { shard } = this.owner.holdings[shardOf(key)]!
    const isInOrder = after === 0 || this.#admitted[after % ADMITTED_SLOTS] === after
    const isTooLate = fn.kind === 'stream' && this.#streaming.cancelled
    if (shard?.takes(isNested) !== true || !isInOrder || isTooLate) throw refuse()
    this.#admitted[serial % ADMITTED_SLOTS] = serial
    const args = fn.schemas === undefined ? given : checkArguments(fn.id, fn.schemas, given)
    // The call awaits it when it has the lock, unless it is cancelled first.
    if (args instanceof Promise) args.catch(() => {})
    if (!shard.keys.has(key)) this.#assertRoom(shard, key)
    return { fn, args, isNested, task, shard, key: shard.keyOf(key), refuse }
  }

  #assertRoom(shard: Shard, key: string): void {
    const { openKeys, bytes, name } = this.#stats()
    const at = `of '${name}' at ${this.owner.runtime.self.name}`
    if (openKeys >= MAX_OPEN_KEYS)
      throw new LimitExceeded('MAX_OPEN_KEYS', `${openKeys} keys ${at} are open: add an owner, or lower idleMs`)
    if (bytes >= MAX_CLOSED_KEY_BYTES && !shard.closed.has(key))
      throw new LimitExceeded(
        'MAX_CLOSED_KEY_BYTES',
        `the closed keys ${at} take ${bytes} bytes: add an owner, or let close return undefined to forget a key`,
      )
  }

  #stats(): KeysStats {
    const { holdings, kind, counts } = this.owner
    const figures = { shards: 0, openKeys: 0, closedKeys: 0, bytes: 0 }
    for (const { shard } of holdings) {
      if (shard === undefined) continue
      figures.shards += 1
      figures.openKeys += shard.keys.size
      figures.closedKeys += shard.closed.size
      figures.bytes += shard.closed.bytes
    }
    return { type: 'keys', name: kind.name, ...figures, ...counts }
  }
}

function currentTask(): Task {
  const scope = currentScope()
  return scope instanceof Task ? scope : scope.lineage().find((one) => one instanceof Task)!
}
