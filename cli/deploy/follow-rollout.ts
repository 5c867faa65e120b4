import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { Output } from '../kit/output/output.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { type Hosts, LAST_ANSWER_MS, readHosts } from '../../deploy/rollout/hosts.ts'
import { rollOut, type RolloutRequest } from '../../deploy/rollout/roll-out.ts'
import { deploymentRows, isUnhealthy } from '../../deploy/status/deployment-rows.ts'
import { printRows } from './deployments.ts'
import type { RolloutPrinter } from './rollout-printer.ts'
import { awaitDomains, type RowWithDomains } from './with-domains.ts'

/** Runs a rollout, and prints its progress. However it ends, it prints who has which version, and after a success its URLs. */
export async function followRollout(
  request: RolloutRequest,
  meshView: MeshView,
  printer: RolloutPrinter,
  output: Output,
): Promise<void> {
  const unlink = currentScope().onCancel(() => printer.interrupted(request))
  let hasSucceeded = false
  try {
    await rollOut(request, meshView, printer.onEvent)
    hasSucceeded = true
  } finally {
    unlink()
    await printVersions(request.deployment.name, meshView, output, { awaitsDomains: hasSucceeded })
  }
}

/** Asks the hosts what they run now, and prints it. */
export async function printVersions(
  name: string,
  meshView: MeshView,
  output: Output,
  { awaitsDomains = false } = {},
): Promise<void> {
  const hosts = await hostsNow(meshView)
  const added = awaitsDomains && hosts !== undefined ? { domains: await awaitDomains(name, meshView, hosts) } : {}
  const own = deploymentRows(hosts?.answers ?? []).filter((row) => row.name === name)
  const rows = own.map((row) => ({ ...row, ...added }))
  if (output.json) await output.document(rows)
  else if (rows.length > 0) await printRows(output, rows.map(withoutKnownErrors))
}

/** It also works after Ctrl-C, and never throws. */
export async function hostsNow(meshView: MeshView): Promise<Hosts | undefined> {
  const timeoutMs = currentScope().cancelled ? LAST_ANSWER_MS : undefined
  // The answers only add to a rollout's result, and an error here must not hide that.
  return await new CancelScope().run(readHosts, meshView, timeoutMs).catch(() => undefined)
}

/** The command prints why its rollout has failed, and an earlier crash would read as that reason. */
function withoutKnownErrors(row: RowWithDomains): RowWithDomains {
  const isPast = row.state === 'running' && row.restarts > 0 && !isUnhealthy(row)
  const isReported = row.failedTrial && row.rollout?.fault?.host === row.host.name
  if (!isPast && !isReported) return { ...row, rollout: null }
  return { ...row, rollout: null, problem: null, health: row.health.map((one) => ({ ...one, problem: null })) }
}
