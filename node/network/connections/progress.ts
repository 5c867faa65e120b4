// The one clock of whether a connection still moves. Whoever judges a silence compares it with a limit of its own.
import type { Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { tcpSocketOf } from '../libp2p-internals/connection-fields.ts'
import { onInput } from '../libp2p-internals/transport-input.ts'
import { readTcpTable, type TcpBacklog } from './tcp-table.ts'

/** How often the send queues of watched connections are read. */
const SAMPLE_MS = 250
/** A shorter queue delays no probe for long. It may hold only probes, which a frozen peer's kernel acknowledges too. */
const LONG_QUEUE_BYTES = 32 * 1024
/** A smaller change may be a probe that was written while the table was read. */
const PROGRESS_BYTES = 1024
/** A queue that drains in less time is ordinary for a busy link. */
const SLOW_QUEUE_MS = 1_000
/** A single timeout is ordinary packet loss. */
const MIN_TCP_TIMEOUTS = 2

/** A socket's send queue at one moment. */
export interface SendQueue {
  readonly at: number
  /** Too low while the kernel has taken only part of a write. */
  readonly acknowledged: number
  readonly bytes: number
  /** Whether the kernel keeps retransmitting without an acknowledgement. */
  readonly timesOut: boolean
}

type Listener = (sign: 'input' | 'acknowledgement') => void

/**
 * A connection makes progress when bytes arrive, or when the other host acknowledges part of a slow send queue. Only
 * Linux reveals the second, and only for a direct TCP connection.
 *
 * On a slow link, such a queue also delays this host's acknowledgements. The peer's TCP then stops sending, so a living
 * peer can be silent for seconds. A frozen peer shows progress only until its receive buffer is full.
 */
export class Progress {
  /** The time of the last progress, by `performance.now()`. */
  at = performance.now()
  /** The latest sample. */
  queue: SendQueue | undefined
  readonly socket: Socket | undefined
  readonly #listeners = new Set<Listener>()

  constructor(connection: Connection) {
    this.socket = tcpSocketOf(connection)
    onInput(connection, () => this.#note('input'))
  }

  /** Calls back at each progress, and samples the send queue meanwhile. Returns a function that ends this. */
  watch(listener: Listener = () => {}): () => void {
    // An old sample would report progress that is long past.
    if (this.#listeners.size === 0 && this.queue !== undefined)
      this.queue = { ...this.queue, bytes: 0, timesOut: false }
    this.#listeners.add(listener)
    watched.add(this)
    timer ??= outsideScopes(() => setInterval(() => void sampleWatched(), SAMPLE_MS).unref())
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size === 0) watched.delete(this)
    }
  }

  /** @param written the bytes of completed writes */
  record(written: number, { bytes, timeouts }: TcpBacklog = { bytes: 0, timeouts: 0 }): void {
    const last = this.queue
    this.queue = { at: performance.now(), acknowledged: written - bytes, bytes, timesOut: timeouts >= MIN_TCP_TIMEOUTS }
    if (last !== undefined && hasMoved(last, this.queue)) this.#note('acknowledgement')
  }

  #note(sign: Parameters<Listener>[0]): void {
    this.at = performance.now()
    for (const listener of this.#listeners) listener(sign)
  }
}

const byConnection = new WeakMap<Connection, Progress>()
const watched = new Set<Progress>()
let timer: NodeJS.Timeout | undefined
let isSampling = false

/** Its clock starts at the first call for a connection. */
export function progressOf(connection: Connection): Progress {
  return byConnection.getOrInsertComputed(connection, () => new Progress(connection))
}

/** Samples the send queues of some connections with sockets, with one read of the kernel's table. */
export async function sampleQueues(all: readonly Progress[]): Promise<void> {
  // Counted before the table is read, so that a write in between does not pass for acknowledged.
  const written = all.map(({ socket }) => socket!.bytesWritten - socket!.writableLength)
  const backlogOf = await readTcpTable()
  for (const [index, progress] of all.entries()) progress.record(written[index]!, backlogOf(progress.socket!))
}

async function sampleWatched(): Promise<void> {
  if (watched.size === 0) {
    clearInterval(timer)
    timer = undefined
  }
  const due = [...watched].filter(mayHaveLongQueue)
  // A large table can take longer to read than the interval.
  if (isSampling || due.length === 0) return
  isSampling = true
  await sampleQueues(due)
  isSampling = false
}

/** A socket that has written little since its last sample needs no new one. */
function mayHaveLongQueue({ socket, queue }: Progress): boolean {
  return socket?.destroyed === false && socket.bytesWritten - (queue?.acknowledged ?? 0) >= LONG_QUEUE_BYTES
}

/** Whether packets that were being lost have arrived, or a queue drains slowly. */
function hasMoved(last: SendQueue, next: SendQueue): boolean {
  const bytes = next.acknowledged - last.acknowledged
  if (last.timesOut) return bytes > 0
  return bytes >= PROGRESS_BYTES && (last.bytes / bytes) * (next.at - last.at) >= SLOW_QUEUE_MS
}
