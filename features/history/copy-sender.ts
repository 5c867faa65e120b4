import { hash } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { type CopyReply, HISTORY_COPY, keepsNoHistory } from './builtins.ts'
import { headOf, openBatch, splitBatches } from './store/batch.ts'
import type { SegmentLog } from './store/segment-log.ts'

/** Other machines that copy each history log. @limit Internal */
const HISTORY_COPIES = 2
/** A request takes no more batches once it has this many bytes. */
const REQUEST_BYTES = 128 * 1024
const REQUEST_TIMEOUT_MS = 10_000
/** Milliseconds for which a root is passed over after a failed request. */
const RETRY_MS = 5_000

/** What is known of another root. */
interface Peer {
  record: ActorRecord
  /** Rendezvous hashing spreads the copies, and makes all roots of a host choose the same keepers. */
  readonly rank: string
  reply?: CopyReply | undefined
  /** The state of the log that it has in full. */
  version?: string | undefined
  /** The head of the last batch that it took from this root. */
  taken?: string
  sending?: Promise<void> | undefined
  retryAt: number
}

/** Sends a host's sealed batches to roots on two other hosts, and replaces one that leaves. */
export class CopySender {
  readonly #runtime: ActorRuntime
  readonly #log: SegmentLog
  #peers = new Map<string, Peer>()
  /** The segments in which heads were last found. The next are in or just after them. */
  #recent: string[] = []
  #isUpToDate = false

  constructor(runtime: ActorRuntime, log: SegmentLog) {
    this.#runtime = runtime
    this.#log = log
  }

  /** Whether the last round has ended without a failure. */
  get isUpToDate(): boolean {
    return this.#isUpToDate
  }

  /** Brings the copies up to date. A slow keeper does not delay the other. */
  async send(): Promise<void> {
    this.#isUpToDate = false
    const tried = new Set<Peer>()
    for (;;) {
      // An answer may rule a root out, so choose again.
      const chosen = this.#choose().filter((peer) => !tried.has(peer))
      if (chosen.length === 0) break
      for (const peer of chosen) {
        tried.add(peer)
        peer.sending ??= this.#sendTo(peer).finally(() => {
          peer.sending = undefined
        })
      }
      await Promise.all(chosen.map(async ({ sending }) => await sending))
    }
    const isPausing = ({ retryAt }: Peer): boolean => retryAt > performance.now() && retryAt !== Infinity
    this.#isUpToDate = !this.#peers.values().some(isPausing)
  }

  #choose(): Peer[] {
    const { discovery, self } = this.#runtime
    const peers = new Map<string, Peer>()
    for (const record of discovery.state.registry.roots()) {
      if (record.peerId === self.id || record.status !== 'up') continue
      const key = `${record.peerId} ${record.inc}`
      const peer = this.#peers.get(key) ?? { record, rank: hash('sha256', this.#log.id + record.peerId), retryAt: 0 }
      peer.record = record
      peers.set(key, peer)
    }
    this.#peers = peers
    // Present keepers come first, because a new one needs the whole log.
    const order = (peer: Peer): string => `${peer.reply?.head ? 0 : 1}${peer.rank}`
    const byHost = new Map<string, Peer>()
    for (const peer of [...peers.values()].sort((a, b) => (order(a) < order(b) ? -1 : 1))) {
      const host = peer.reply?.keeper ?? peer.record.peerId
      if (peer.retryAt <= performance.now() && host !== this.#log.id && !byHost.has(host)) byHost.set(host, peer)
    }
    return [...byHost.values()].slice(0, HISTORY_COPIES)
  }

  async #sendTo(peer: Peer): Promise<void> {
    try {
      for (;;) {
        const version = JSON.stringify(await this.#log.newest())
        if (version === peer.version) return
        const after = peer.reply?.head
        // An empty request asks where the copy ends.
        const batches = after === undefined ? Buffer.alloc(0) : await this.#batchesAfter(after, peer.taken)
        if (after !== undefined && batches.length === 0) peer.version = version
        else {
          peer.reply = await this.#request(peer, after ?? '', batches)
          if (peer.reply === undefined) peer.retryAt = Infinity
          if (peer.reply?.head === undefined || peer.reply.head === after) return
          const last = splitBatches(batches).at(-1)
          if (last !== undefined && headOf(last) === peer.reply.head) peer.taken = peer.reply.head
        }
      }
    } catch (error) {
      peer.retryAt = keepsNoHistory(error) ? Infinity : performance.now() + RETRY_MS
      areaLog('nursery').debug(`${peer.record.name} took no copy of the history: ${describeError(error)}`)
    }
  }

  /** Undefined if the root keeps no history. */
  async #request({ record }: Peer, after: string, batches: Buffer): Promise<CopyReply | undefined> {
    const portal = this.#runtime.rpc.portal(targetOf(record))
    const call = (): Promise<CopyReply | null> => ask(portal, HISTORY_COPY, this.#log.id, after, batches)
    const reply = await failAfterLoopTime(REQUEST_TIMEOUT_MS, call)
    if (reply === null) return undefined
    const { keeper, head } = reply
    return { keeper: String(keeper), head: typeof head === 'string' ? head : undefined }
  }

  /** The next intact batches after a head, or the oldest if the log does not have that head. */
  async #batchesAfter(head: string, taken = ''): Promise<Buffer> {
    const names = await this.#log.names()
    // Clones of a machine share a key. Without `taken`, each would resend its whole log after the other's batches.
    const found = head === '' ? undefined : ((await this.#find(names, head)) ?? (await this.#find(names, taken)))
    const start = found ?? { index: 0, rest: undefined }
    const chosen: Buffer[] = []
    let bytes = 0
    for (let index = start.index; index < names.length; index++) {
      const parts = (index === start.index && start.rest) || splitBatches(await this.#log.read(names[index]!))
      for (const part of parts) {
        if (openBatch(part, this.#log.id, true)?.isIntact !== true) continue
        chosen.push(part)
        bytes += part.length
        if (bytes >= REQUEST_BYTES) return Buffer.concat(chosen)
        await nextTurn()
      }
    }
    return Buffer.concat(chosen)
  }

  /** Finds the segment with a head, and the batches after it there. */
  async #find(names: readonly string[], head: string): Promise<{ index: number; rest: Buffer[] } | undefined> {
    if (head === '') return undefined
    const likely = this.#recent.flatMap((name) => [names.indexOf(name), names.indexOf(name) + 1])
    for (const index of new Set([...likely, ...[...names.keys()].reverse()])) {
      const name = names[index]
      if (name === undefined) continue
      const parts = splitBatches(await this.#log.read(name))
      const at = parts.findLastIndex((part) => headOf(part) === head)
      if (at < 0) continue
      this.#recent = [...new Set([name, ...this.#recent])].slice(0, 2 * HISTORY_COPIES)
      return { index, rest: parts.slice(at + 1) }
    }
    return undefined
  }
}
