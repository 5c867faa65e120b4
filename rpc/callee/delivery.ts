import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { pollUntil } from '../../node/async/poll-until.ts'
import { ping, socketOf } from '../../node/network/libp2p-internals/connection-fields.ts'
import { currentSignal } from '../../node/scopes/cancel-scope.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from '../wire/protocol.ts'

const POLL_MS = 5

/**
 * Waits until a caller has received every reply and item that was sent to it so far, or its connection has closed.
 * A cancel point.
 *
 * The multiplexer sends frames in order, so the answer to its ping confirms all earlier ones.
 */
export async function untilDelivered(connection: Connection): Promise<void> {
  const pollWhileOpen = async (isDone: () => boolean): Promise<void> =>
    await pollUntil(() => connection.status !== 'open' || isDone(), POLL_MS)
  // A subscription may fill its stream again, so each stream has to be empty only once.
  let unsent = connection.streams.filter(carriesReplies)
  // The last replies may not have reached their streams yet.
  await delay(POLL_MS, undefined, { signal: currentSignal() })
  await pollWhileOpen(() => {
    unsent = unsent.filter(hasUnsentBytes)
    return unsent.length === 0
  })
  let isAnswered = false
  // The first ping may join an earlier one that is still unanswered.
  void ping(connection)
    .then(async () => await ping(connection))
    .catch(() => {})
    .finally(() => {
      isAnswered = true
    })
  await pollWhileOpen(() => isAnswered)
}

/** Waits until the replies so far have reached the operating system, which sends them even while this thread blocks. */
export async function untilSent(connection: Connection): Promise<void> {
  let unsent = connection.streams.filter(carriesReplies)
  const isSent = (): boolean => {
    unsent = unsent.filter(hasUnsentBytes)
    return unsent.length === 0 && (socketOf(connection)?.writableLength ?? 0) === 0
  }
  await pollUntil(() => connection.status !== 'open' || isSent(), 1)
}

export function carriesReplies({ direction, protocol }: Stream): boolean {
  return direction === 'inbound' && (protocol === LANE_PROTOCOL || protocol === STREAM_PROTOCOL)
}

/** An open stream that asks its sender to wait also has frames queued in that sender. */
export function hasUnsentBytes({ writeStatus, writeBufferLength, writableNeedsDrain }: Stream): boolean {
  return writeStatus !== 'closed' && (writeBufferLength > 0 || writableNeedsDrain)
}
