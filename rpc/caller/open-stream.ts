import type { Connection, Stream } from '@libp2p/interface'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { openAhead } from '../../node/network/libp2p-internals/select-ahead.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { MAX_CALLS_WAITING } from './call-queue.ts'
import { MAX_STREAMS_OPENING } from './lane.ts'
import { Semaphore } from '../../node/async/semaphore.ts'

/** The time for a peer to accept a stream. It does not apply while the peer is known to be alive. @limit Internal */
// libp2p gives the opener as long.
const NEGOTIATION_TIMEOUT_MS = 10_000

const negotiations = new WeakMap<Connection, Semaphore>()

/**
 * Opens a stream, and waits for a busy peer as long as it is alive.
 *
 * A cancelled opening keeps its slot until the peer answers. Otherwise calls that time out would pile up streams at a
 * busy peer, which would take them for a flood when it reads again.
 *
 * @param isAhead returns the stream before the peer has accepted it
 */
export async function openStream(
  connection: Connection,
  protocol: string,
  isAlive: () => boolean,
  scope: CancelScope | undefined,
  isAhead = false,
): Promise<Stream> {
  if (scope === undefined) return await negotiate(connection, protocol, isAlive)
  scope.throwIfCancelled()
  const slots = negotiations.getOrInsertComputed(
    connection,
    () => new Semaphore(MAX_STREAMS_OPENING, MAX_CALLS_WAITING, tooMany),
  )
  const turn = slots.acquire(scope)
  if (turn !== undefined) await turn
  const ahead = isAhead ? openAhead(connection, protocol) : undefined
  const opening = ahead?.stream ?? negotiate(connection, protocol, isAlive)
  const seen: Promise<unknown> = ahead?.seen ?? opening
  // A stream names its call at the end of the turn. A quick peer would see too many nameless streams before that.
  const release = (): void => void setImmediate(() => slots.release())
  seen.then(release, release)
  try {
    return await untilCancelled(scope, opening)
  } catch (error) {
    opening.then(async (unused) => await unused.close()).catch(() => {})
    throw error
  }
}

/** Like {@link openStream}, for a long-lived stream that no call can cancel. */
export async function negotiate(connection: Connection, protocol: string, isAlive: () => boolean): Promise<Stream> {
  const open = async (signal: AbortSignal): Promise<Stream> => await connection.newStream(protocol, { signal })
  for (;;) {
    const start = performance.now()
    try {
      return await withLoopTimeout(NEGOTIATION_TIMEOUT_MS, open, { keepWaiting: isAlive })
    } catch (error) {
      // The peer's libp2p resets the stream when either side was blocked in the middle of the negotiation.
      const mayHaveTimedOut = performance.now() - start > NEGOTIATION_TIMEOUT_MS / 2
      if (!mayHaveTimedOut || connection.status !== 'open' || !isAlive()) throw error
    }
  }
}

function tooMany(): LimitExceeded {
  return new LimitExceeded('MAX_CALLS_WAITING', `${MAX_CALLS_WAITING} streams to one actor wait to be opened`)
}
