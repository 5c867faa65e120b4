// Finds code that does not always take the same path. One replay would miss a random branch half of the time.
import type { Kind } from '../../durable/kind/kind.ts'
import { dryReplay } from '../../durable/workflow/replay/dry-replay.ts'
import { withJumpingClock } from './later-dates.ts'
import { replayCost } from './replays.ts'
import type { SeenRun } from './seen-runs.ts'

/**
 * `checkWorkflows` replays each journal this often without effects. A long journal gets fewer replays, which read
 * `DRY_ENTRIES` in all, but at least `MIN_DRY_REPLAYS`. After a fault, each journal gets only that minimum.
 * @limit Internal, with DRY_ENTRIES MIN_DRY_REPLAYS
 */
const DRY_REPLAYS = 100
const DRY_ENTRIES = 5_000
const MIN_DRY_REPLAYS = 20
/** The jumps of the replays' clocks grow by one factor up to ten years, so they meet many hours, weekdays and deadlines. */
const MAX_JUMP_MS = 10 * 365 * 86_400_000

/** Returns how a replay of a run differs from that run, if one does. */
export async function findOtherPath(seen: SeenRun, hasFault: boolean): Promise<string | undefined> {
  const most = hasFault ? MIN_DRY_REPLAYS : DRY_REPLAYS
  const length = Math.max(MIN_DRY_REPLAYS, Math.min(most, DRY_ENTRIES / replayCost(seen.run)))
  const jumps = Array.from({ length }, (_, at) => Math.round(MAX_JUMP_MS ** ((at + 1) / length)))
  const problems = await Promise.all(jumps.map((ms) => withJumpingClock(ms, () => replay(seen))))
  return problems.find((problem) => problem !== undefined)
}

async function replay({ ref: { kind, key }, run, pages }: SeenRun): Promise<string | undefined> {
  const definition = kind.workflow!
  let end = 'asks for a further operation'
  const fn: typeof definition.fn = async (...args) => {
    try {
      const value = await definition.fn(...args)
      end = 'returns'
      return value
    } catch (error) {
      end = 'throws'
      throw error
    }
  }
  const observed = Object.create(kind, { workflow: { value: { ...definition, fn } } }) as Kind
  const problem = await dryReplay(async ({ name }) => await pages.get(name), observed, { key, run })
  if (problem !== undefined) return problem
  // The journal cannot show a branch after its last operation.
  return run.status === 'done' && end !== 'returns' ? `the code ${end} where the run has returned` : undefined
}
