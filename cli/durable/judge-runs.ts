import { RUN_BLOCKED } from '../../durable/admin/builtins.ts'
import type { BlockedStep } from '../../durable/workflow/self-waits.ts'
import * as shape from '../../node/input/shapes.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showCount, showRef, visible } from '../kit/output/text.ts'
import { type Finding, note, ok, problem } from '../kit/views/finding.ts'
import { showPauses } from './runs/show-pauses.ts'
import { showKey } from './show-stored.ts'
import type { EntityReplica } from './store-faults.ts'

const CHECK = 'runs'

/** Bounds the list in a replica's answer. No replica serves this many workflows. */
const MAX_WORKFLOWS = 10_000
const text = shape.string
const BLOCKED = shape.list(
  shape.object({ workflow: text, key: text, step: text, awaitedKey: text, limit: text }),
  MAX_WORKFLOWS,
)

/** Judges the runs of each workflow, across the replicas that have answered. */
export function judgeRuns(all: readonly EntityStats[]): Finding[] {
  const workflows = Map.groupBy(
    all.filter(({ runs }) => runs !== undefined),
    ({ kind }) => visible(kind),
  )
  return Array.from(workflows, ([workflow, shares]) => {
    const stuck = shares.reduce((sum, { runs }) => sum + runs!.stuck, 0)
    if (stuck === 0) return ok(CHECK, `no replica reports a stuck run of '${workflow}'`)
    const [first] = shares.flatMap(({ runs }) => runs!.problems)
    const example = first === undefined ? '' : ` (${showKey(first.key)}: ${visible(first.error)})`
    const remedy = `'greenroom runs ${workflow} --status stuck' lists them; they go on when code that fits them is deployed, or end with 'greenroom runs kill ${workflow} KEY'`
    return problem(CHECK, `'${workflow}' has ${showCount(stuck, 'stuck run')}${example}`, remedy)
  })
}

/** Mentions each workflow that has a pause. It is only a note, because a pause is deliberate. */
export function judgePauses(all: readonly EntityStats[]): Finding[] {
  const findings = new Map<string, Finding>()
  for (const { kind, runs } of all) {
    const paused = runs?.queue?.pauses === undefined ? '' : showPauses(runs.queue.pauses)
    if (paused === '') continue
    const workflow = visible(kind)
    findings.set(
      kind,
      note(CHECK, `'${workflow}' is paused for ${paused}`, `'greenroom runs resume ${workflow}' ends its pauses`),
    )
  }
  return [...findings.values()]
}

/** Names one step of each workflow that waits for a run of its own full queue. */
export async function checkBlockedSteps(
  meshView: MeshView,
  replicas: readonly EntityReplica[],
  timeoutMs: number,
): Promise<Finding[]> {
  const read = async (replica: EntityReplica): Promise<BlockedStep[]> =>
    shape.read(
      BLOCKED,
      await ask(meshView.portal(replica), RUN_BLOCKED),
      (why) => new Error(`its answer is malformed: ${why}`),
    )
  const answers = await askAll(replicas, read, timeoutMs)
  const byWorkflow = new Map(answers.flatMap(({ value = [] }) => value).map((one) => [one.workflow, one]))
  const unchecked = unanswered(answers).map(({ actor, silent }) =>
    note(CHECK, `the waiting steps of ${showRef(actor)} were not checked: ${silent}`),
  )
  return [...byWorkflow.values().map(judgeBlockedStep), ...unchecked]
}

function judgeBlockedStep({ workflow, key, step, awaitedKey, limit }: BlockedStep): Finding {
  return problem(
    CHECK,
    `the step '${visible(step)}' of ${visible(workflow)} ${showKey(key)} waits for the run ${showKey(awaitedKey)} of its own queue, which is full (${visible(limit)})`,
    'a step keeps its slot while it waits: start the other run with flow.call outside any step, which frees the slot',
  )
}
