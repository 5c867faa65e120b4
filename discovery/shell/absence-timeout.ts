import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import type { Discovery } from './discovery.ts'

/**
 * Calls back once an actor has been continuously absent from the registry for `ms`, counted from now at the earliest.
 * Never fires for an unknown actor. Returns a function that cancels the timeout.
 */
export function onAbsenceTimeout(discovery: Discovery, peerId: string, ms: number, giveUp: () => void): () => void {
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

/** Whether a known actor, or one of its ancestors, has left or been declared dead. */
function hasGone({ state: { registry } }: Discovery, peerId: string): boolean {
  if (registry.get(peerId) !== undefined) return false
  return registry.tombstone(peerId) !== undefined || registry.stored(peerId) !== undefined
}
