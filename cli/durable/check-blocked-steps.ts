import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showRef, visible } from '../kit/output/text.ts'
import { type Finding, note, problem } from '../kit/views/finding.ts'
import * as shape from '../../node/input/shapes.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { RUN_BLOCKED } from '../../durable/admin/builtins.ts'
import type { BlockedStep } from '../../durable/workflow/self-waits.ts'
import { isTooOld } from './ask-replica.ts'
import { showKey } from './show-stored.ts'
import type { EntityReplica } from './store-faults.ts'

const CHECK = 'runs'
/** More than one replica can serve. */
const MAX_WORKFLOWS = 10_000
const text = shape.string
const BLOCKED = shape.list(
  shape.object({ workflow: text, key: text, step: text, awaitedKey: text, limit: text }),
  MAX_WORKFLOWS,
)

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
  const unchecked = unanswered(answers)
    .filter(({ error }) => !isTooOld(error))
    .map(({ actor, silent }) => note(CHECK, `the waiting steps of ${showRef(actor)} were not checked: ${silent}`))
  return [...byWorkflow.values().map(judge), ...unchecked]
}

function judge({ workflow, key, step, awaitedKey, limit }: BlockedStep): Finding {
  return problem(
    CHECK,
    `the step '${visible(step)}' of ${visible(workflow)} ${showKey(key)} waits for the run ${showKey(awaitedKey)} of its own queue, which is full (${visible(limit)})`,
    'a step keeps its slot while it waits: start the other run with flow.call outside any step, which frees the slot',
  )
}
