import { EXIT } from '../kit/command-error.ts'
import type { Output } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import { showName, showTime, visible } from '../kit/output/text.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { type DeploymentRow, deploymentRows, isUnhealthy, showState } from '../../deploy/status/deployment-rows.ts'
import type { DeployOptions } from './declare.ts'
import { deploymentNotes, problemsOf } from './deployment-notes.ts'
import { describeDomain } from './domain-states.ts'
import { type RowWithDomains, withDomains } from './with-domains.ts'
import { withHosts } from './with-hosts.ts'
import { withStoreFaults } from './with-store-faults.ts'

const COLUMNS: readonly Column<DeploymentRow>[] = [
  { title: 'NAME', cell: ({ name }) => visible(name) },
  { title: 'HOST', cell: ({ host }) => showName(host) },
  { title: 'VERSION', cell: ({ version }) => (version === null ? '-' : shortVersion(version)) },
  { title: 'STATE', cell: showState },
  { title: 'RESTARTS', cell: ({ restarts }) => (restarts === 0 ? '' : String(restarts)), right: true },
  { title: 'DEPLOYED', cell: ({ at }) => (at === null ? '' : showTime(at).slice(0, -'.000'.length)) },
  { title: 'BY', cell: ({ by }) => visible(by ?? '') },
]

/** Lists every deployment on every host. Returns the exit code. */
export async function deployments(options: DeployOptions['deployments']): Promise<number> {
  return await withHosts(options, async (hosts, meshView, output) => {
    const { answers, silent } = hosts
    const rows = await withDomains(withStoreFaults(deploymentRows(answers), meshView.members()), meshView, hosts)
    if (output.json) await output.document(rows)
    else if (rows.length > 0) await printRows(output, rows)
    else if (silent.length === 0)
      output.note("nothing is deployed: 'greenroom deploy <folder or file> --on <host>' deploys")
    if (rows.some(({ storeFault }) => storeFault !== null))
      output.note("'greenroom doctor' says what is wrong with the store")
    for (const { actor, silent: why } of silent) output.note(`${showName(actor)} has not answered: ${why}`)
    return silent.length === 0 ? EXIT.done : EXIT.failed
  })
}

/** Prints the table, and below it each deployment's rollout, rule, errors and domains. */
export async function printRows(output: Output, rows: readonly RowWithDomains[]): Promise<void> {
  await output.table(COLUMNS, rows)
  for (const [name, own] of Map.groupBy(rows, (row) => row.name)) {
    for (const { text } of deploymentNotes(own[0]!)) await output.line(visible(`${name}: ${text}`))
    for (const row of own) await printProblems(output, row)
    for (const state of own[0]!.domains ?? []) {
      await output.line(visible(`${name}: ${describeDomain(state)}`))
      if (state.remedy !== null) await output.line(`  ${state.remedy}`)
    }
  }
}

async function printProblems(output: Output, row: DeploymentRow): Promise<void> {
  const hasRecovered = row.state === 'running' && !isUnhealthy(row)
  for (const problem of problemsOf(row)) {
    const label = hasRecovered && problem === row.problem ? ', last error' : ''
    const lines = problem.split('\n').map(visible)
    await output.line(`${visible(row.name)} on ${showName(row.host)}${label}: ${lines.join('\n  ')}`)
  }
}
