import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'

/**
 * The time for a peer to finish a partial frame, 64 KiB of a larger one, or a half-closed stream, plus up to a fifth.
 * It does not apply while the peer is known to be alive.
 * @limit Internal
 */
export const FRAME_TIMEOUT_MS = 10_000
const TICKS = 5

/** A stream that waits for more bytes from its peer. */
export interface Stallable {
  /** Called on timeout. */
  onStall(): void
  /** A peer that is alive may be busy, and is waited for. */
  readonly isPeerAlive?: (() => boolean) | undefined
}

const watched = new Map<Stallable, number>()
let tick = 0
let timer: LoopTimer | undefined

/**
 * Calls `onStall` after {@link FRAME_TIMEOUT_MS}, or up to a fifth later, unless {@link unwatchStall} is called first.
 * Watching again restarts the timeout.
 *
 * Frames often span several reads, so all streams share one timer and none reads the clock.
 */
export function watchStall(waiting: Stallable): void {
  watched.set(waiting, tick)
  timer ??= nextTick()
}

function nextTick(): LoopTimer {
  return outsideScopes(() => new LoopTimer(FRAME_TIMEOUT_MS / TICKS, sweep).unref())
}

export function unwatchStall(waiting: Stallable): void {
  watched.delete(waiting)
}

function sweep(): void {
  tick += 1
  for (const [waiting, since] of watched) {
    if (tick - since <= TICKS || waiting.isPeerAlive?.() === true) continue
    watched.delete(waiting)
    waiting.onStall()
  }
  timer = watched.size > 0 ? nextTick() : undefined
}
