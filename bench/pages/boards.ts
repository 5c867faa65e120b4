import { entity, expose, type Self } from '../../index.ts'
import { answer, type Question } from '../timing/instruments.ts'
import { type Board, FIRST_BOARD } from './workload.ts'

interface State extends Board {
  readonly banned?: readonly string[]
}

export function set(self: Self<State>, board: Board): void {
  Object.assign(self.state, board)
}

export const boards = entity(
  import.meta,
  'board',
  { set },
  {
    initial: (): State => ({ ...FIRST_BOARD }),
    allow: ({ user, state }) => state.banned?.includes(user) !== true,
    view: ({ change, text }): Board => ({ change, text }),
  },
)

export async function ask(question: Question): Promise<number> {
  return await answer(question)
}

export const instruments = expose(import.meta, { ask }, 'instruments')
