import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import type { Discovery } from './discovery.ts'

/**
 * Calls back when an actor has been gone from the registry for some milliseconds, counted from now for one that is gone
 * already, and has not come back meanwhile; never for one that was not there. Gives the function that unlinks.
 */
export function onGivenUp(discovery: Discovery, peerId: string, ms: number, giveUp: () => void): () => void {
  let timer: LoopTimer | undefined
  const judge = (): void => {
    const isGone = hasGone(discovery, peerId)
    if (isGone) timer ??= new LoopTimer(ms, giveUp)
    else {
      timer?.stop()
      timer = undefined
    }
  }
  judge()
  const unlisten = discovery.onEvent(judge)
  return () => {
    timer?.stop()
    unlisten()
  }
}

/** Whether an actor was in the registry and is not: it has ended, is called dead, or stands below somebody who is. */
function hasGone({ state: { registry } }: Discovery, peerId: string): boolean {
  if (registry.get(peerId) !== undefined) return false
  return registry.tombstone(peerId) !== undefined || registry.kept(peerId) !== undefined
}
