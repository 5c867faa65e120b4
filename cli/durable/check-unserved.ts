// The doctor's check for open runs that no actor serves.
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { visible } from '../kit/output/text.ts'
import { type Finding, note, problem } from '../kit/views/finding.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { askWithin, reasonOf } from '../../nursery/inspect/ask-all.ts'
import type { WorkflowCounts } from '../../durable/workflow/read/stored-workflows.ts'
import { askForUnserved, countStoredRuns, describeUnserved, SERVE_IT } from './runs/unserved.ts'
import { entityReplicas } from './store-faults.ts'

const CHECK = 'runs'

/** Asks the replicas, or reads the store if there is none. */
export async function checkUnserved(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  if (entityReplicas(meshView.members()).length === 0) return await checkStoredRuns(meshView.mesh, timeoutMs)
  const { found, gaps } = await askForUnserved(meshView, timeoutMs)
  return [...found.map(judge), ...gaps.map((gap) => note(CHECK, gap))]
}

export async function checkStoredRuns(mesh: string, timeoutMs: number): Promise<Finding[]> {
  try {
    return (await askWithin(timeoutMs, async () => await countStoredRuns(mesh))).map(judge)
  } catch (error) {
    currentScope().throwIfCancelled()
    const what = `the store was not checked for runs that no actor serves: ${reasonOf(error)}`
    return [note(CHECK, what, "'greenroom runs' reads it without a timeout")]
  }
}

function judge(unserved: WorkflowCounts): Finding {
  return problem(
    CHECK,
    describeUnserved(unserved),
    `${SERVE_IT}; 'greenroom runs ${visible(unserved.workflow)}' lists them`,
  )
}
