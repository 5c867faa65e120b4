import type { Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { tcpSocketOf } from '../libp2p-internals/connection-fields.ts'
import { readTcpTable } from './tcp-table.ts'

/** How often the send queues of watched sockets are read. */
const SAMPLE_MS = 250
/** A shorter queue delays no probe for long. It may hold only probes, which a frozen peer's kernel acknowledges too. */
const LONG_QUEUE_BYTES = 32 * 1024
/** A smaller change may be a probe that was written while the table was read. */
const PROGRESS_BYTES = 1024
/** A queue that drains in less time is ordinary for a busy link. */
const SLOW_QUEUE_MS = 1_000

/** A socket's byte counts at one moment. */
interface Sample {
  /** Too low while the kernel has taken only part of a write. */
  readonly acknowledged: number
  readonly queued: number
}

interface Watch {
  readonly socket: Socket
  readonly listener: () => void
  last: Sample | undefined
}

const watches = new Set<Watch>()
/** The bytes of each socket that are known to be acknowledged. A socket that has written little since needs no sample. */
const acknowledgedBytes = new WeakMap<Socket, number>()
let timer: NodeJS.Timeout | undefined
let isSampling = false

/**
 * Calls back whenever the other host acknowledges part of a slow send queue, until the returned function is called or
 * the connection closes. Only Linux reveals that, and only for a direct TCP connection.
 *
 * On a slow link, such a queue also delays this host's acknowledgements. The peer's TCP then stops sending, so a living
 * peer can be silent for seconds. A frozen peer shows progress only until its receive buffer is full.
 */
export function onSendProgress(connection: Connection, listener: () => void): () => void {
  const socket = tcpSocketOf(connection)
  if (socket === undefined) return () => {}
  const watch: Watch = { socket, listener, last: undefined }
  watches.add(watch)
  timer ??= outsideScopes(() => setInterval(() => void sampleAll(), SAMPLE_MS).unref())
  return () => stop(watch)
}

function stop(watch: Watch): void {
  watches.delete(watch)
  if (watches.size > 0) return
  clearInterval(timer)
  timer = undefined
}

async function sampleAll(): Promise<void> {
  for (const watch of watches) if (watch.socket.destroyed) stop(watch)
  const due = [...watches].filter(mayHaveLongQueue)
  // A large table can take longer to read than the interval.
  if (isSampling || due.length === 0) return
  // Counted before the table is read, so that a write in between does not pass for acknowledged.
  const written = due.map(({ socket }) => socket.bytesWritten - socket.writableLength)
  isSampling = true
  const backlogOf = await readTcpTable()
  isSampling = false
  for (const [index, watch] of due.entries())
    if (watches.has(watch)) recordSample(watch, written[index]!, backlogOf(watch.socket)?.bytes ?? 0)
}

function mayHaveLongQueue({ socket }: Watch): boolean {
  return socket.bytesWritten - (acknowledgedBytes.get(socket) ?? 0) >= LONG_QUEUE_BYTES
}

/** @param written the bytes of completed writes */
function recordSample(watch: Watch, written: number, queued: number): void {
  const { socket, last } = watch
  const sample = { acknowledged: written - queued, queued }
  watch.last = sample
  acknowledgedBytes.set(socket, sample.acknowledged)
  if (last !== undefined && drainsSlowly(last, sample)) watch.listener()
}

function drainsSlowly(last: Sample, { acknowledged }: Sample): boolean {
  const progress = acknowledged - last.acknowledged
  if (last.queued < LONG_QUEUE_BYTES || progress < PROGRESS_BYTES) return false
  return (last.queued / progress) * SAMPLE_MS >= SLOW_QUEUE_MS
}
