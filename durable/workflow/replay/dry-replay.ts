// Replays a run up to its first effect, which is not performed: no step runs, and nothing is stored.
import type { Kind } from '../../kind/kind.ts'
import { nameOf, numberOf } from '../../kind/run-names.ts'
import { pathOf } from '../../store/format.ts'
import { describeNewWait, waitsForRemoved } from '../format/changes.ts'
import { type Effects, never } from './effects.ts'
import { Execution } from './execution.ts'
import { Journal, type LoadTimer, PageMissing } from '../format/journal.ts'
import { ownCopyOf } from './replay.ts'
import type { FoundRun } from '../format/run-finder.ts'

/** Returns why the code of `kind` does not fit a run, if it does not. @param warn gets the rest of a sentence that begins with the run */
export async function dryReplay(
  loadTimer: LoadTimer,
  kind: Kind,
  { key, run }: Pick<FoundRun, 'key' | 'run'>,
  warn?: (text: string) => void,
): Promise<string | undefined> {
  const journal = new Journal(loadTimer, pathOf(kind.name, key))
  try {
    await journal.catchUp(run)
  } catch (error) {
    // The run was deleted meanwhile.
    if (error instanceof PageMissing) return undefined
    throw error
  }
  const verdict = Promise.withResolvers<string | undefined>()
  let isGuessing = false
  const stop = async (problem?: string): Promise<never> => {
    verdict.resolve(isGuessing ? undefined : problem)
    return await never()
  }
  const fits = async (): Promise<never> => await stop()
  const effects: Effects = {
    async perform(operation) {
      const warning = describeNewWait(kind.workflow!, run, operation)
      if (warning !== undefined) warn?.(warning)
      return await fits()
    },
    // Goes past added steps with their declared values, because the wait that replaces a removed wait may come after them.
    async runSteps({ steps }) {
      const { added } = kind.workflow!
      const areAdded = steps.every(({ operation }) => numberOf(operation.id) === 1 && added.has(nameOf(operation.id)))
      if (!areAdded || !waitsForRemoved(kind.workflow!, run)) return await fits()
      isGuessing = true
      for (const step of steps) step.result ??= { value: ownCopyOf(added.get(nameOf(step.operation.id))) }
    },
    finish: fits,
    restart: fits,
    replayMismatch: stop,
    show() {},
    warn() {},
  }
  void new Execution(kind, key, run, journal, effects).run()
  return await verdict.promise
}
