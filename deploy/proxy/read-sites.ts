import { showName } from '../../node/actor/show-name.ts'
import type { HostDeployments } from '../status/merged-deployment.ts'
import { PROXY_CALM_MS, PROXY_MAX_PATIENCE_MS, PROXY_PATIENCE_MS, scaled } from '../waits.ts'
import { hostAddress, type LocatedHosts } from './host-address.ts'
import { type Site, sitesOf } from './sites.ts'

/** Turns the hosts' answers into sites. It remembers since when each host of a site has been away. */
export class SiteReader {
  /** By the host's id, and by `performance.now()`. */
  #awaySince = new Map<string, number>()
  /** When a site last had no healthy host. */
  #outageAt = -Infinity

  /** @param before the sites so far */
  read({ answers, locations, silent }: LocatedHosts, before: readonly Site[], warn: (text: string) => void): Site[] {
    const now = performance.now()
    const listed = before.flatMap(({ upstreams }) => upstreams.map(({ host }) => host.id))
    const away = listed.filter((id) => !answers.some(({ host }) => host.id === id))
    this.#awaySince = new Map(away.map((id) => [id, this.#awaySince.get(id) ?? now]))
    if (before.some((site) => hasOutage(site, answers))) this.#outageAt = now
    for (const { actor, silent: why } of silent) warn(`${showName(actor)} has not answered: ${why}`)

    return sitesOf(
      {
        answers,
        addressOf: (host, boundTo) => hostAddress(locations.get(host.id)!, boundTo),
        isGone: ({ id }) => now - this.#awaySince.get(id)! >= this.#patienceMs(now),
        warn,
      },
      before,
    )
  }

  /**
   * A drop reloads Caddy, which fails the requests that wait because no host is healthy. A further lost host may
   * have had the database, and the others take some seconds to report that.
   */
  #patienceMs(now: number): number {
    const calmMs = now - Math.max(this.#outageAt, ...this.#awaySince.values())
    return scaled(calmMs >= scaled(PROXY_CALM_MS) ? PROXY_PATIENCE_MS : PROXY_MAX_PATIENCE_MS)
  }
}

/** Whether hosts of a site with `--health` answer, and none has a healthy instance. */
function hasOutage({ deployment, health }: Site, answers: readonly HostDeployments[]): boolean {
  const statuses = answers.flatMap(({ deployments }) => deployments).filter(({ name }) => name === deployment)
  const instances = statuses.flatMap((status) => status.health ?? [])
  return health !== undefined && instances.length > 0 && instances.every(({ state }) => state !== 'running')
}
