import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showName, visible } from '../kit/output/text.ts'
import { type Finding, note, ok, problem, warning } from '../kit/views/finding.ts'
import {
  type DeploymentRow,
  deploymentRows,
  isChanging,
  isUnhealthy,
  showState,
} from '../../deploy/status/deployment-rows.ts'
import { type DeploymentNote, deploymentNotes, problemsOf } from './deployment-notes.ts'
import { readHosts } from '../../deploy/rollout/hosts.ts'
import { RolloutError } from '../../deploy/rollout/rollout-error.ts'
import { describeDomain, type DomainState } from './domain-states.ts'
import { type RowWithDomains, withDomains } from './with-domains.ts'
import { withStoreFaults } from './with-store-faults.ts'

const CHECK = 'deployments'

/** Judges each deployment, its hosts and its domains. Another check reports the hosts that do not answer. */
export async function checkDeployments(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  try {
    const hosts = await readHosts(meshView, timeoutMs)
    const rows = withStoreFaults(deploymentRows(hosts.answers), meshView.members())
    return judgeRows(await withDomains(rows, meshView, hosts))
  } catch (error) {
    if (!(error instanceof RolloutError)) throw error
    return [note(CHECK, `the deployments cannot be listed: ${error.message}`)]
  }
}

export function judgeRows(rows: readonly RowWithDomains[]): Finding[] {
  return [...Map.groupBy(rows, ({ name }) => name)].flatMap(([name, own]) => [
    ...deploymentNotes(own[0]!).map((one) => judgeNote(name, one)),
    ...own.map(judgeHost),
    ...(own[0]!.domains ?? []).map((state) => judgeDomain(name, state)),
  ])
}

function judgeNote(name: string, { text, tone, advice }: DeploymentNote): Finding {
  const what = visible(`${name}: ${text}`)
  if (advice === undefined) return ok(CHECK, what)
  return tone === 'bad' ? warning(CHECK, what, visible(advice)) : note(CHECK, what, visible(advice))
}

function judgeDomain(name: string, state: DomainState): Finding {
  const what = visible(`${name}: ${describeDomain(state)}`)
  if (state.remedy === null) return ok('domains', what)
  // The user may have a proxy of their own, which must not fail --strict.
  if (state.proxy === null) return note('domains', what, state.remedy)
  return (state.served === false ? problem : warning)('domains', what, state.remedy)
}

function judgeHost(row: DeploymentRow): Finding {
  const [name, host] = [visible(row.name), showName(row.host)]
  const what = `${name} on ${host} is ${showState(row)}`
  // A finding is one line. The stack and the last output are in the logs.
  const reasons = problemsOf(row).map((text) => visible(text.split('\n')[0]!))
  const why = reasons.length === 0 ? '' : `: ${reasons.join('; ')}`
  const logs = `'greenroom logs ${name}' shows its output`
  if (row.state === 'unreadable')
    return problem(CHECK, what + why, 'it does not run until you repair the record on that host and deploy again')
  if (row.state === 'restarting' || isUnhealthy(row) || (row.failedTrial && !isChanging(row)))
    return problem(CHECK, what + why, `${logs}: deploy a fix, or run 'greenroom deploy ${name} --rollback'`)
  if (row.state === 'away') {
    const drop = `'greenroom undeploy ${name} --on ${host}'`
    return warning(
      CHECK,
      what,
      `run 'greenroom up --allow-code' or 'install --allow-code' on that host, or drop it with ${drop}`,
    )
  }
  if (row.storeFault !== null) return problem(CHECK, what, "the check 'stores' gives the reason")
  if (row.activity?.problem)
    return warning(CHECK, what + why, 'the host keeps trying: remove the cause, or deploy again')
  if (isChanging(row)) return ok(CHECK, what)
  if (row.state === 'missing' && row.keep !== null)
    return warning(CHECK, what + why, 'if this lasts, check the grants of that host')
  if (row.behind && row.rollout?.outcome === 'failed' && !row.rollout.reverted)
    return warning(CHECK, what, 'the latest release has failed, so it does not spread: deploy a fix, or roll back')
  if (row.behind) return warning(CHECK, what, 'the host has missed a change: deploy again, or repeat the undeploy')
  return row.problem === null ? ok(CHECK, what) : note(CHECK, `${what}, and has failed before${why}`, logs)
}
