import { setTimeout as delay } from 'node:timers/promises'
import type { Connection } from '@libp2p/interface'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { progressOf } from './progress.ts'

/** No peer supports this protocol. Its refusal proves a working connection and a running event loop. */
const PROBE_PROTOCOL = '/greenroom/nothing/1'
/** Answers over a newer connection that prove that the peer had time to answer over the older one. */
const ROUNDS = 5

/**
 * Aborts connections that do not answer in time: the peer is frozen or gone, or a NAT has dropped their state. TCP
 * would take 15 minutes, and until then every dial would reuse the dead connection.
 */
export async function abortUnresponsive(connections: readonly Connection[], withinMs: number): Promise<void> {
  const abortIfSilent = async (connection: Connection): Promise<void> => {
    if (await isSilent(connection, withinMs)) connection.abort(new Error(`nothing came back within ${withinMs} ms`))
  }
  await Promise.all(connections.map(abortIfSilent))
}

/** Whether no data moves for `ms` before a probe is answered. On a slow link, the probe waits behind data. */
async function isSilent(connection: Connection, ms: number): Promise<boolean> {
  const progress = progressOf(connection)
  const unwatch = progress.watch()
  let seenAt = progress.at
  const keepWaiting = (): boolean => {
    const hasMoved = progress.at > seenAt
    seenAt = progress.at
    return hasMoved
  }
  const isAnswered = await withLoopTimeout(ms, async (signal) => await probe(connection, signal), { keepWaiting })
  unwatch()
  return !isAnswered
}

/** Whether a connection answers a probe, or closes, in time. */
export async function answers(connection: Connection, withinMs: number): Promise<boolean> {
  return await withLoopTimeout(withinMs, async (signal) => await probe(connection, signal))
}

/** Aborts a connection if {@link isReplaced} holds. */
export async function abortIfReplaced(older: Connection, newer: Connection, withinMs: number): Promise<void> {
  if (await isReplaced(older, newer, withinMs)) older.abort(new Error(`nothing came back within ${withinMs} ms`))
}

/**
 * Whether a connection leaves a probe unanswered for `withinMs` while its peer keeps answering over a newer one. A busy
 * peer is silent on both.
 */
export async function isReplaced(older: Connection, newer: Connection, withinMs: number): Promise<boolean> {
  const done = new AbortController()
  void probe(older, done.signal).then(() => done.abort())
  for (let round = 0; round < ROUNDS && !done.signal.aborted; round++) {
    await probe(newer, done.signal)
    await delay(withinMs / ROUNDS, undefined, { ref: false })
  }
  const isUnanswered = !done.signal.aborted
  done.abort()
  return isUnanswered && newer.status === 'open'
}

async function probe(connection: Connection, signal: AbortSignal): Promise<boolean> {
  try {
    const stream = await connection.newStream(PROBE_PROTOCOL, { signal, runOnLimitedConnection: true })
    stream.abort(new Error('the probe is complete'))
    return true
  } catch {
    // Any error but the timeout is an answer, usually "protocol not supported".
    return !signal.aborted
  }
}
