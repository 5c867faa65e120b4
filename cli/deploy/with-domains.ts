// Asks the hosts what the proxies have reported.
import type { MemberSnapshot } from '../../discovery/shell/snapshot.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { PROXY_REPORTS } from '../../deploy/builtins.ts'
import { REPORTS, type ProxyReport } from '../../deploy/proxy/proxy-report.ts'
import type { Hosts, MeshAccess } from '../../deploy/rollout/hosts.ts'
import type { DeploymentRow } from '../../deploy/status/deployment-rows.ts'
import { PROXY_POLL_MS, PROXY_VERDICT_MS, scaled } from '../../deploy/waits.ts'
import { domainsOf, type DomainState, domainStates, isSilent, type Proxies } from './domain-states.ts'

/** How long a host may take to accept or list the reports of proxies. @limit Internal */
export const PROXY_REPORT_MS = 3_000
const VERDICT_POLL_MS = 250

export interface RowWithDomains extends DeploymentRow {
  /** The same in all rows of a deployment. Absent after a rollout that has failed, and after a restart. */
  readonly domains?: readonly DomainState[]
}

/** Adds the state of each domain. It asks nobody if there are none. */
export async function withDomains(
  rows: readonly DeploymentRow[],
  mesh: MeshAccess,
  hosts: Hosts,
): Promise<RowWithDomains[]> {
  const hasDomains = rows.some(({ name }) => domainsOf(name, hosts.answers).length > 0)
  const proxies = hasDomains ? await readProxies(mesh, hosts) : []
  return rows.map((row) => ({ ...row, domains: domainStates(row.name, domainsOf(row.name, hosts.answers), proxies) }))
}

/** Waits up to {@link PROXY_VERDICT_MS} until each proxy has reported anew on a deployment's domains. */
export async function awaitDomains(name: string, mesh: MeshAccess, hosts: Hosts): Promise<DomainState[]> {
  const domains = domainsOf(name, hosts.answers)
  if (domains.length === 0) return []
  const start = performance.now()
  for (;;) {
    const waitedMs = performance.now() - start
    const proxies = await readProxies(mesh, hosts)
    // A proxy that has just started needs a moment for its first report.
    if ('code' in proxies && waitedMs >= scaled(PROXY_POLL_MS)) return domainStates(name, domains, proxies)
    if (!('code' in proxies)) {
      const fresh = proxies.map((report) => (report.ageMs < waitedMs ? report : { ...report, domains: [] }))
      const living = domainStates(
        name,
        domains,
        fresh.filter((report) => !isSilent(report)),
      )
      const isComplete = living.every(({ code }) => code !== 'PROXY_SILENT')
      if (isComplete || waitedMs >= scaled(PROXY_VERDICT_MS)) return domainStates(name, domains, fresh)
    }
    await pause(VERDICT_POLL_MS, { scopes: [currentScope()] })
  }
}

/** The hosts that have just listed their deployments. Another would only cost a second timeout. */
export function answeringHosts({ members, answers }: Hosts): MemberSnapshot[] {
  return members.filter(({ id }) => answers.some(({ host }) => host.id === id))
}

async function readProxies(mesh: MeshAccess, hosts: Hosts): Promise<Proxies> {
  const read = async (host: MemberSnapshot): Promise<ProxyReport[]> =>
    shape.read(REPORTS, await ask(mesh.portal(host), PROXY_REPORTS), (why) => new ProtocolError(why))
  const answers = await askAll(answeringHosts(hosts), read, PROXY_REPORT_MS)
  const oldestFirst = answers.flatMap(({ value }) => value ?? []).toSorted((a, b) => b.ageMs - a.ageMs)
  const newest = [...new Map(oldestFirst.map((report) => [report.id, report])).values()]
  if (newest.length > 0) return newest.toSorted((a, b) => a.name.localeCompare(b.name))
  if (answers.some(({ silent }) => silent === undefined)) return { code: 'NO_PROXY', why: 'no proxy has reported' }
  return { code: 'PROXY_SILENT', why: `no host has listed the proxies' reports: ${answers[0]?.silent}` }
}
