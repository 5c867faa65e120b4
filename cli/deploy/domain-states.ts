// Works out from the proxies' reports whether each domain is served. It is pure.
import type { ProxyReport, Fault, FaultCode } from '../../deploy/proxy/proxy-report.ts'
import type { HostDeployments } from '../../deploy/status/merged-deployment.ts'
import { PROXY_SILENT_MS, scaled } from '../../deploy/waits.ts'

type Code = FaultCode | 'NO_PROXY' | 'PROXY_SILENT'

/** One domain at one proxy, as `greenroom deployments --json` prints it. */
export interface DomainState {
  readonly domain: string
  readonly url: string
  /** The name of the proxy's machine. Null if no proxy has reported. */
  readonly proxy: string | null
  /** Whether Caddy has the site. Null if that is unknown. It says nothing of DNS or the certificate. */
  readonly served: boolean | null
  /** These three are null if all is well. */
  readonly code: string | null
  readonly problem: string | null
  readonly remedy: string | null
}

/** The newest report of each proxy, or why there is none. */
export type Proxies = readonly ProxyReport[] | Fault<Code>

const SEE_LOG = `see "journalctl -u 'greenroom-proxy@*'" on the proxy's machine`

const REMEDIES = new Map(
  Object.entries({
    NO_PROXY: "unless you have a proxy of your own, run 'sudo greenroom install --proxy' on a host",
    PROXY_SILENT: `if this lasts, ${SEE_LOG}`,
    PROXY_FAILED: SEE_LOG,
    CADDY_STOPPED: "run 'sudo systemctl start caddy' there; 'journalctl -u caddy' says why it has stopped",
    PORT_TAKEN: "stop the program that 'sudo ss -lnp' shows on that port, and run 'sudo systemctl restart caddy'",
    ADMIN_OFF:
      "take the option 'admin' out of the Caddyfile and restart Caddy, or give the proxy its address with --admin",
    SITE_REFUSED: "take that name out of the proxy's Caddyfile, or deploy with another --domain",
    DIRECTIVES_REFUSED: "correct the domain's file in the folder 'greenroom' beside the proxy's Caddyfile",
    DIRECTIVES_UNUSED: 'name each file DOMAIN.caddy, for one deployed domain, or move it out of that folder',
    CADDY_REFUSED: "correct the proxy's Caddyfile; until then, its sites do not follow their hosts",
    NO_UPSTREAM: 'let the deployment listen on an address that the proxy can reach',
  } satisfies Record<Code, string>),
)

export function domainsOf(name: string, answers: readonly HostDeployments[]): string[] {
  const records = answers.flatMap(({ deployments }) => deployments).filter((one) => one.name === name)
  return [...new Set(records.flatMap(({ current }) => current?.settings?.domains ?? []))]
}

export function domainStates(name: string, domains: readonly string[], proxies: Proxies): DomainState[] {
  if ('code' in proxies) return domains.map((domain) => stateOf(domain, null, null, proxies))
  return domains.flatMap((domain) => proxies.map((report) => reportedState(name, domain, report)))
}

export function isSilent({ ageMs }: ProxyReport): boolean {
  return ageMs > scaled(PROXY_SILENT_MS)
}

function reportedState(name: string, domain: string, report: ProxyReport): DomainState {
  const unknown = (why: string): DomainState => stateOf(domain, report.name, null, { code: 'PROXY_SILENT', why })
  if (isSilent(report)) return unknown(`it has not reported for ${Math.round(report.ageMs / 1_000)} s`)
  const found = report.domains.find((one) => one.domain === domain && one.deployment === name)
  if (found === undefined) return unknown('it has not reported on this domain yet')
  return stateOf(domain, report.name, found.served, found.fault)
}

function stateOf(domain: string, proxy: string | null, served: boolean | null, fault?: Fault<string>): DomainState {
  const remedy = fault === undefined ? null : (REMEDIES.get(fault.code) ?? SEE_LOG)
  return {
    domain,
    url: `https://${domain}`,
    proxy,
    served,
    code: fault?.code ?? null,
    problem: fault?.why ?? null,
    remedy,
  }
}

/** One sentence without the remedy. The caller escapes it. */
export function describeDomain({ url, proxy, served, code, problem }: DomainState): string {
  const by = proxy === null ? '' : ` by the proxy on ${proxy}`
  if (code === null) return `${url} is served${by}`
  if (code === 'DIRECTIVES_UNUSED' && served === true) return `${url} is served${by}, but ${problem} (${code})`
  if (served === true) return `${url} is served${by} with its earlier settings (${code}): ${problem}`
  return `${url} ${served === false ? 'is not' : 'may not be'} served${by} (${code}): ${problem}`
}
