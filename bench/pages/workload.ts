import type { Question } from '../timing/instruments.ts'

/** Users' pages, invited pages, invited pages that also subscribe to a topic, or clients of Socket.IO. */
export type System = 'users' | 'invited' | 'subscribed' | 'socket.io'

/** The value that pages watch. */
export interface Board {
  /** The number of the last change. */
  readonly change: number
  readonly text: string
}

export const FIRST_BOARD: Board = { change: 0, text: '' }

/** What the server of each system does for the benchmark. */
export type Server = {
  /** The URL or the invitation that pages join with. */
  address(): string
  set(keys: readonly string[], board: Board): Promise<void>
  /** The sum of the answers of all its processes. `ofMember` is for a member that needs another question. */
  ask(question: Question, ofMember?: Question): Promise<number>
}

/** A server of users' pages does this too. */
export type Gateway = Server & {
  burst(): Promise<number>
  /** To the page that has connected last. */
  sentBytes(): number
}

const BURST_CALLS = 200

/** Makes the calls of one burst at once, and returns the milliseconds until the last has resolved. */
export async function timeBurst(call: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await Promise.all(Array.from({ length: BURST_CALLS }, call))
  return performance.now() - began
}
