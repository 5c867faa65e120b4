import { showName } from '../../node/actor/show-name.ts'
import { PROXY_PATIENCE_MS, scaled } from '../waits.ts'
import { hostAddress, type LocatedHosts } from './host-address.ts'
import { type Site, sitesOf } from './sites.ts'

/** Turns the hosts' answers into sites. It remembers since when each host of a site has been away. */
export class SiteReader {
  /** By the host's id, and by `performance.now()`. */
  #awaySince = new Map<string, number>()

  /** @param before the sites so far */
  read({ answers, locations, silent }: LocatedHosts, before: readonly Site[], warn: (text: string) => void): Site[] {
    const now = performance.now()
    const listed = before.flatMap(({ upstreams }) => upstreams.map(({ host }) => host.id))
    const away = listed.filter((id) => !answers.some(({ host }) => host.id === id))
    this.#awaySince = new Map(away.map((id) => [id, this.#awaySince.get(id) ?? now]))
    for (const { actor, silent: why } of silent) warn(`${showName(actor)} has not answered: ${why}`)

    return sitesOf(
      {
        answers,
        addressOf: (host, boundTo) => hostAddress(locations.get(host.id)!, boundTo),
        isGone: ({ id }) => now - this.#awaySince.get(id)! >= scaled(PROXY_PATIENCE_MS),
        warn,
      },
      before,
    )
  }
}
