// Tells the hosts which domains this machine's Caddy serves.
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { truncate } from '../../node/actor/safe-text.ts'
import { showName } from '../../node/actor/show-name.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { REPORT_PROXY } from '../../deploy/builtins.ts'
import type { Serving } from '../../deploy/proxy/local-caddy.ts'
import { type DomainReport, MAX_FAULT_TEXT, MAX_REPORTED_DOMAINS } from '../../deploy/proxy/proxy-report.ts'
import type { Site } from '../../deploy/proxy/sites.ts'
import type { Hosts, MeshAccess } from '../../deploy/rollout/hosts.ts'
import { deploymentNames } from '../../deploy/status/deployment-rows.ts'
import { domainsOf } from './domain-states.ts'
import { answeringHosts, PROXY_REPORT_MS } from './with-domains.ts'

/** One update of the proxy. */
interface Update {
  /** By `performance.now()`. */
  readonly startedAt: number
  readonly hosts: Hosts
  readonly wanted: readonly Site[]
  /** The warnings that say why `wanted` lacks a host or a domain. */
  readonly omissions: readonly string[]
  readonly serving: Serving
}

/** Tells this proxy from others, also on machines of the same name. @param file that of its sites */
export async function proxyId(file: string): Promise<string> {
  // Not every system has such an id, and the name then has to do.
  const machine = await readFile('/etc/machine-id', 'utf8').catch(() => '')
  return createHash('sha256').update([machine, hostname(), file].join('\n')).digest('base64url')
}

/** Returns a warning for each host that has not taken the report. */
export async function reportSites(mesh: MeshAccess, id: string, update: Update): Promise<string[]> {
  const { answers } = update.hosts
  const domains = deploymentNames(answers).flatMap((name) =>
    domainsOf(name, answers).map((domain) => reportOn(domain, name, update)),
  )
  const ageMs = Math.round(performance.now() - update.startedAt)
  const report = { id, ageMs, name: hostname(), domains: domains.slice(0, MAX_REPORTED_DOMAINS) }
  const sent = await askAll(
    answeringHosts(update.hosts),
    async (host) => await ask(mesh.portal(host), REPORT_PROXY, report),
    PROXY_REPORT_MS,
  )
  return unanswered(sent).map(
    ({ actor, silent }) => `${showName(actor)} was not told which domains are served: ${silent}`,
  )
}

function reportOn(domain: string, deployment: string, { wanted, omissions, serving }: Update): DomainReport {
  const isMeant = (site: Site): boolean => site.domain === domain && site.deployment === deployment
  const fault = wanted.some(isMeant)
    ? (serving.outage ?? serving.faults.get(domain) ?? serving.unused)
    : { code: 'NO_UPSTREAM', why: omissions.filter((text) => text.includes(deployment)).join('; ') }
  const served = serving.sites.some(isMeant) && isRunning(serving)
  return { domain, deployment, served, fault: fault && { ...fault, why: truncate(fault.why, MAX_FAULT_TEXT) } }
}

/** Whether Caddy still runs what it last took. Null if that is unknown. */
function isRunning({ outage }: Serving): boolean | null {
  if (outage === undefined || outage.code === 'CADDY_REFUSED') return true
  return outage.code === 'CADDY_STOPPED' || outage.code === 'PORT_TAKEN' ? false : null
}
