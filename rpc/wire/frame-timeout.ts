import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'

/** Milliseconds within which a frame that began has to be whole, and a peer to end its side of a stream that has ended. */
export const FRAME_TIMEOUT_MS = 10_000
const TICKS = 5

/** What waits for its peer's next bytes. */
export interface Stallable {
  /** They did not come in time. */
  onStall(): void
  /** A peer that is alive may be busy, and is waited for. */
  readonly isPeerAlive?: (() => boolean) | undefined
}

const watched = new Map<Stallable, number>()
let tick = 0
let timer: LoopTimer | undefined

/**
 * Calls `onStall` unless {@link unwatchStall} is called within {@link FRAME_TIMEOUT_MS}, or up to a fifth later. Who is
 * watched already begins anew.
 *
 * One timer serves all, because frames that arrive in several reads are frequent: no timer and no clock for each.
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
