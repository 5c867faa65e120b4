// Steps of one name are numbered in the order of their calls. If a fix stops a loop from skipping or repeating an item, stored
// results go to the wrong items. The journal does not show that, so this finds out whether the loop goes on after an error.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { baseNameOf, firstTryOf, numberOf, operationId, showId } from '../../kind/run-names.ts'
import { never } from '../replay/effects.ts'
import type { Draft, RunView } from './draft.ts'
import { GO_BACK, unsafe, type Verdict } from './refusal.ts'
import { Trace } from './trace.ts'

/** The id of a step that only the fixed code calls, after stored ones of its name. @param before the replay of the unchanged journal */
export function findNextInLoop({ run }: RunView, draft: Draft, before: Trace): string | undefined {
  if (run.status !== 'failed' || before.failure !== undefined) return undefined
  const isNew = (id: string): boolean => id === firstTryOf(id) && draft.get(id) === undefined
  const followsStored = (id: string): boolean => draft.get(operationId(baseNameOf(id), numberOf(id) - 1)) !== undefined
  const steps = before.calls.values().filter(({ operation }) => operation.type === 'step')
  return steps.map(({ operation }) => operation.id).find((id) => isNew(id) && followsStored(id))
}

/** Checks that an error ends the loop. @param next from {@link findNextInLoop} */
export async function checkLoop(row: RunView, draft: Draft, next: string): Promise<Verdict> {
  const name = baseNameOf(next)
  if (!(await goesOnAfterError(row, draft, name, numberOf(next) - 1))) return undefined
  return unsafe(
    `its fixed code calls '${name}' more often, in a loop that goes on after an error. If the bug has made that loop skip or repeat an item, the stored results would go to the wrong items. If it has not, use --from '${showId(next)}', which repeats nothing. Otherwise ${GO_BACK}`,
  )
}

/** The warning for a loop that has passed {@link checkLoop}. */
export function loopWarning(next: string): string {
  return `goes on at '${showId(next)}'. The earlier steps of that name keep their results by their order, so the bug must not have skipped or repeated one`
}

/** Replays the run, and throws from one call of `flow.step`. As with a bug there, a `catch` on its promise sees nothing. */
async function goesOnAfterError(row: RunView, draft: Draft, name: string, number: number): Promise<boolean> {
  const later: string[] = []
  let calls = 0
  const { failure } = await Trace.of(row, await draft.read(), [], (trace) => {
    trace.replaceStep = (called) => {
      if (calls === number) {
        later.push(called)
        return never()
      }
      if (called === name) calls += 1
      if (calls < number) return undefined
      // A library may pass the error on only in the next turn.
      void nextTurn().then(() => trace.runSteps())
      throw new Error('a retry is trying whether this error ends its loop')
    }
  })
  return calls === number && failure === undefined && (later.length === 0 || later.includes(name))
}
