import type { MeshView } from '../../cli/kit/mesh/mesh-view.ts'
import type { Output } from '../../cli/kit/output/output.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { rowsNow } from '../rollout/hosts.ts'
import { rollOut, type RolloutRequest } from '../rollout/roll-out.ts'
import { type DeploymentRow, isUnhealthy } from '../status/deployment-rows.ts'
import { printRows } from './deployments.ts'
import type { RolloutPrinter } from './rollout-printer.ts'

/** Runs a rollout, and prints its progress. However it ends, it prints who has which version. */
export async function followRollout(
  request: RolloutRequest,
  meshView: MeshView,
  printer: RolloutPrinter,
  output: Output,
): Promise<void> {
  const unlink = currentScope().onCancel(() => printer.interrupted(request))
  try {
    await rollOut(request, meshView, printer.onEvent)
  } finally {
    unlink()
    await printVersions(request.deployment.name, meshView, output)
  }
}

/** Asks the hosts what they run now, and prints it. */
export async function printVersions(name: string, meshView: MeshView, output: Output): Promise<void> {
  const rows = await rowsNow(meshView, name)
  if (output.json) await output.document(rows)
  else if (rows.length > 0) await printRows(output, rows.map(withoutKnownErrors))
}

/** The command prints why its rollout has failed, and an earlier crash would read as that reason. */
function withoutKnownErrors(row: DeploymentRow): DeploymentRow {
  const isPast = row.state === 'running' && row.restarts > 0 && !isUnhealthy(row)
  const isReported = row.failedTrial && row.rollout?.fault?.host === row.host.name
  if (!isPast && !isReported) return { ...row, rollout: null }
  return { ...row, rollout: null, problem: null, health: row.health.map((one) => ({ ...one, problem: null })) }
}
