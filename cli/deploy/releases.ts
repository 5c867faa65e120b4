import { EXIT } from '../kit/command-error.ts'
import type { Output } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import { showCount, showName, showTime, visible } from '../kit/output/text.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { deploymentNames } from '../../deploy/status/deployment-rows.ts'
import { deploymentOf } from '../../deploy/status/merged-deployment.ts'
import { type ReleaseRow, releaseRows } from '../../deploy/status/release-rows.ts'
import type { DeployOptions } from './declare.ts'
import { describeFault } from './deployment-notes.ts'
import type { Hosts } from '../../deploy/rollout/hosts.ts'
import { findName } from './find-typed.ts'
import { withHosts } from './with-hosts.ts'

/** The table counts more hosts than these, instead of naming them. */
const MAX_NAMED_HOSTS = 3

const COLUMNS: readonly Column<ReleaseRow>[] = [
  { title: 'NAME', cell: ({ name }) => visible(name) },
  { title: 'RELEASE', cell: ({ number }) => String(number), right: true },
  { title: 'VERSION', cell: ({ version }) => shortVersion(version) },
  { title: 'OUTCOME', cell: showOutcome },
  { title: 'RUNS ON', cell: showHosts },
  { title: 'DEPLOYED', cell: ({ at }) => showTime(at).slice(0, -'.000'.length) },
  { title: 'BY', cell: ({ by }) => visible(by) },
  { title: 'VARIABLES', cell: ({ variables }) => visible(variables?.join(' ') ?? '') },
]

/** Lists the kept releases of one deployment, or of all. Returns the exit code. */
export async function releases(given: string | undefined, options: DeployOptions['releases']): Promise<number> {
  return await withHosts(options, async (hosts, _meshView, output) => {
    for (const { actor, silent: why } of hosts.silent) output.note(`${showName(actor)} has not answered: ${why}`)
    const rows = chooseRows(given, hosts)
    if (output.json) await output.document(rows)
    else if (rows.length > 0) await printReleases(rows, output)
    else output.note('no host that has answered knows a release')
    return hosts.silent.length === 0 ? EXIT.done : EXIT.failed
  })
}

function chooseRows(given: string | undefined, hosts: Hosts): ReleaseRow[] {
  const rows = deploymentNames(hosts.answers).flatMap((name) => releaseRows(deploymentOf(name, hosts.answers)))
  if (given === undefined) return rows
  // A first deploy that has failed has a release, but no host has the deployment.
  const wanted = rows.some(({ name }) => name === given) ? given : findName(given, hosts)
  return rows.filter(({ name }) => name === wanted)
}

async function printReleases(rows: readonly ReleaseRow[], output: Output): Promise<void> {
  await output.table(COLUMNS, rows)
  for (const row of rows.filter(({ fault }) => fault !== null))
    await output.line(visible(`${row.name}: release ${row.number} ${describeFault(row)}`))
}

function showOutcome({ outcome, rollbackTo, kept }: ReleaseRow): string {
  const words: string[] = [outcome]
  if (rollbackTo !== null) words.push(`rollback to ${rollbackTo}`)
  if (!kept) words.push('not kept')
  return words.join(', ')
}

function showHosts({ hosts }: ReleaseRow): string {
  return hosts.length > MAX_NAMED_HOSTS ? showCount(hosts.length, 'host') : hosts.map(showName).join(', ')
}
