import type { Question } from '../timing/instruments.ts'

/** Users' pages, invited pages, or clients of Socket.IO. */
export type System = 'users' | 'invited' | 'socket.io'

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
