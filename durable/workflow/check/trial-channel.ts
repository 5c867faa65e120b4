// How the process of `greenroom runs check` talks to the checked program's own copy of greenroom, which may be of another
// release. So these names and messages are a format.
import { channel } from 'node:diagnostics_channel'
import type { Kind } from '../../kind/kind.ts'

/** Set in the process that checks a program. The program's own child processes inherit it. */
export const CHECK_VARIABLE = 'GREENROOM_CHECKING_RUNS'
/** Gets an {@link OfferedWorkflow} for each call of `workflow`. */
export const WORKFLOW_CHANNEL = 'greenroom:check:workflow'
/** Gets a message when the program calls `run` or `joinMesh`. */
export const START_CHANNEL = 'greenroom:check:start'

export interface ReplayedRun {
  readonly key: string
  /** Why the code does not match the run's journal. */
  readonly problem?: string | undefined
  /** The rest of a sentence that begins with the run. */
  readonly warning?: string | undefined
}

export interface OfferedWorkflow {
  readonly name: string
  /** The last release's command takes a replay without this for a sample. */
  readonly readsAll: true
  /** Replays open runs without effects. @param from the URLs of modules from which the store's driver is also resolved */
  replay(store: string, from: readonly string[]): AsyncIterable<ReplayedRun>
}

export function isBeingChecked(): boolean {
  return process.env[CHECK_VARIABLE] !== undefined
}

export function offerToCheck(kind: Kind): void {
  if (!isBeingChecked()) return
  const offered: OfferedWorkflow = {
    name: kind.name,
    readsAll: true,
    async *replay(store, from) {
      const { replayStoredRuns } = await import('./trial-store.ts')
      yield* replayStoredRuns(kind, store, from)
    },
  }
  channel(WORKFLOW_CHANNEL).publish(offered)
}

/** Never returns, so that the checked program joins no mesh and runs no step. */
export async function haltForCheck(): Promise<void> {
  channel(START_CHANNEL).publish(undefined)
  await new Promise<never>(() => {})
}
