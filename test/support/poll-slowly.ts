import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from './eventually.ts'

const PAUSE_MS = 300

/** Like `eventually`, for a condition that runs a command. Without a pause, its polls would fill a core. */
export async function pollSlowly<T>(what: string, condition: () => T | Promise<T>, ms?: number): Promise<T> {
  let polls = 0
  const poll = async (): Promise<T> => {
    polls++
    if (polls > 1) await delay(PAUSE_MS)
    return await condition()
  }
  return await eventually(what, poll, ms)
}
