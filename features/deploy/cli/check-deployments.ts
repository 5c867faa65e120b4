import { CommandError } from '../../../cli/command-error.ts'
import type { MeshView } from '../../../cli/mesh/mesh-view.ts'
import { showName, visible } from '../../../cli/output/text.ts'
import { type Finding, note, ok, problem, warning } from '../../../cli/views/finding.ts'
import { type DeploymentRow, deploymentRows, showState } from '../deployment-rows.ts'
import { readHosts } from './hosts.ts'
import { withStoreFaults } from './with-store-faults.ts'

const CHECK = 'deployments'

/** One finding for each deployment on each host. Another check reports the hosts that do not answer. */
export async function checkDeployments(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  try {
    const { answers } = await readHosts(meshView, timeoutMs)
    return withStoreFaults(deploymentRows(answers), meshView.members()).map(judge)
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    return [note(CHECK, `the deployments cannot be listed: ${error.message}`)]
  }
}

function judge(row: DeploymentRow): Finding {
  const [name, host] = [visible(row.name), showName(row.host)]
  const what = `${name} on ${host} is ${showState(row)}`
  // A finding is one line. The stack and the last output are in the logs.
  const why = row.problem === null ? '' : `: ${visible(row.problem.split('\n')[0]!)}`
  const logs = `'greenroom logs ${name}' shows its output`
  if (row.state === 'unreadable')
    return problem(CHECK, what + why, 'it does not run until you repair the record on that host and deploy again')
  if (row.state === 'restarting')
    return problem(CHECK, what + why, `${logs}: deploy a fix, or run 'greenroom deploy ${name} --rollback'`)
  if (row.state === 'away') {
    const drop = `'greenroom undeploy ${name} --on ${host}'`
    return warning(CHECK, what, `run 'greenroom up --allow-code' on that host, or drop it with ${drop}`)
  }
  if (row.storeFault !== null) return problem(CHECK, what, "the check 'stores' gives the reason")
  if (row.behind) return warning(CHECK, what, 'the host has missed a change: deploy again, or repeat the undeploy')
  return row.problem === null ? ok(CHECK, what) : note(CHECK, `${what}, and has failed before${why}`, logs)
}
