// Works out which hosts serve which domains. It is pure.
import { isHostAddress } from '../../node/input/is-host-address.ts'
import * as shape from '../../node/input/shapes.ts'
import type { DeploymentStatus, Settings } from '../records/deployment.ts'
import { isDomain } from '../records/domains.ts'
import { deploymentNames } from '../status/deployment-rows.ts'
import { type Deployment, deploymentOf, type HostDeployments } from '../status/merged-deployment.ts'
import { compareHosts, includesHost } from '../policy/placement.ts'
import type { HostRef } from '../policy/plan.ts'

/** One domain of a deployment. */
export interface Site {
  readonly domain: string
  readonly deployment: string
  /** That of `--health`. Absent while the hosts differ in it, as they may during a rollout. */
  readonly health?: { readonly path: string; readonly origin?: string | undefined } | undefined
  /** At least one. */
  readonly upstreams: readonly Upstream[]
}

export interface Upstream {
  readonly host: HostRef
  /** An IP address or a DNS name. */
  readonly address: string
  readonly port: number
}

/** What a proxy knows of the hosts. */
export interface Sighting {
  readonly answers: readonly HostDeployments[]
  /** Where this machine reaches a host's port, or why it cannot. @param boundTo as the host reports it */
  readonly addressOf: (
    host: HostRef,
    boundTo: string | undefined,
  ) => { readonly address: string } | { readonly why: string }
  /** Whether a host that has not answered has been away for too long to wait for it. */
  readonly isGone: (host: HostRef) => boolean
  readonly warn: (text: string) => void
}

export const SITES: shape.Shape<Site[]> = shape.list(
  shape.object({
    domain: shape.matching('a domain', isDomain),
    deployment: shape.string,
    health: shape.optional(shape.object({ path: shape.string, origin: shape.optional(shape.string) })),
    upstreams: shape.list(
      shape.object({
        host: shape.object({ name: shape.string, id: shape.string }),
        address: shape.matching('an address', isHostAddress),
        port: shape.integer(1, 65_535),
      }),
      Infinity,
      1,
    ),
  }),
)

/** The sites in the order of their domains. Silence removes none, because it does not show that a deployment has ended. */
export function sitesOf(sighting: Sighting, before: readonly Site[]): Site[] {
  const names = new Set([...before.map(({ deployment }) => deployment), ...deploymentNames(sighting.answers)])
  const sites = [...names].flatMap((name) => {
    const earlier = before.filter(({ deployment }) => deployment === name)
    return sitesOfOne(deploymentOf(name, sighting.answers), earlier, sighting)
  })
  return oneForEachDomain(sites, before, sighting.warn).toSorted((a, b) => (a.domain < b.domain ? -1 : 1))
}

function sitesOfOne(deployment: Deployment, before: readonly Site[], sighting: Sighting): Site[] {
  const { name, records, hosts, up } = deployment
  const running = records.filter(({ status }) => status.current !== undefined)
  if (running.length === 0) return records.length > 0 && hosts.length === 0 ? [] : [...before]

  // A host that reboots stays, because each reload of Caddy closes all WebSockets. The health checks skip it meanwhile.
  const isAwaited = ({ host }: Upstream): boolean => !includesHost(up, host) && !sighting.isGone(host)
  return [...new Set(running.flatMap(({ status }) => domainsOf(status)))].flatMap((domain) => {
    const earlier = before.find((site) => site.domain === domain)?.upstreams ?? []
    const serving = running.filter(({ status }) => domainsOf(status).includes(domain))
    const present = serving.flatMap(({ host, status }) => upstreamOf(host, status, earlier, sighting) ?? [])
    // A machine that has joined anew has another id.
    const isListed = ({ address, port }: Upstream): boolean =>
      present.some((one) => one.address === address && one.port === port)
    const awaited = earlier.filter((one) => isAwaited(one) && !isListed(one))
    const upstreams = [...present, ...awaited].toSorted((a, b) => compareHosts(a.host, b.host))
    if (upstreams.length === 0) return []
    return {
      domain,
      deployment: name,
      health: commonHealth(serving.map(({ status }) => status.current!.settings!)),
      upstreams,
    }
  })
}

function commonHealth([first, ...others]: readonly Settings[]): Site['health'] {
  const { health: path, healthOrigin: origin } = first!
  const isCommon = others.every(({ health, healthOrigin }) => health === path && healthOrigin === origin)
  return isCommon && path !== undefined ? { path, origin } : undefined
}

function domainsOf({ current }: DeploymentStatus): readonly string[] {
  return current?.settings?.port === undefined ? [] : (current.settings.domains ?? [])
}

function upstreamOf(
  host: HostRef,
  { name, current, boundTo, state }: DeploymentStatus,
  earlier: readonly Upstream[],
  { addressOf, warn }: Sighting,
): Upstream | undefined {
  const port = current!.settings!.port!
  const known = earlier.find((one) => one.host.id === host.id && one.port === port)
  // A host learns where its deployment listens only once that has started.
  if (known !== undefined && boundTo === undefined && state !== 'running') return known
  const found = addressOf(host, boundTo)
  if ('address' in found) return { host, address: found.address, port }
  warn(`${name} on ${host.name} is left out, because ${found.why}`)
  return undefined
}

/** `deploy` refuses a domain that is taken, but it does not see hosts that are away. The earlier owner keeps it. */
function oneForEachDomain(sites: readonly Site[], before: readonly Site[], warn: Sighting['warn']): Site[] {
  return Array.from(
    Map.groupBy(sites, ({ domain }) => domain),
    ([domain, rivals]) => {
      const owner = before.find((site) => site.domain === domain)?.deployment
      const chosen = rivals.find(({ deployment }) => deployment === owner) ?? rivals[0]!
      const others = rivals.filter((site) => site !== chosen).map(({ deployment }) => deployment)
      if (others.length > 0)
        warn(`${domain} leads to ${chosen.deployment}, although ${others.join(', ')} has it too: deploy one without it`)
      return chosen
    },
  )
}
