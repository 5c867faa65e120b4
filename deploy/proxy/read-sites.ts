import { showName } from '../../node/actor/show-name.ts'
import type { HostRef } from '../policy/plan.ts'
import type { Hosts } from '../rollout/hosts.ts'
import { PROXY_PATIENCE_MS, scaled } from '../waits.ts'
import { hostAddress } from './host-address.ts'
import { type Site, sitesOf } from './sites.ts'

/** Turns the hosts' answers into sites. It remembers since when each host of a site has been away. */
export class SiteReader {
  /** By the host's id, and by `performance.now()`. */
  #awaySince = new Map<string, number>()

  /** @param before the sites so far */
  read({ answers, members, silent }: Hosts, before: readonly Site[], warn: (text: string) => void): Site[] {
    const now = performance.now()
    const listed = before.flatMap(({ upstreams }) => upstreams.map(({ host }) => host.id))
    const away = listed.filter((id) => !answers.some(({ host }) => host.id === id))
    this.#awaySince = new Map(away.map((id) => [id, this.#awaySince.get(id) ?? now]))
    for (const { actor, silent: why } of silent) warn(`${showName(actor)} has not answered: ${why}`)

    const addressesOf = ({ id }: HostRef): readonly string[] => members.find((member) => member.id === id)!.addresses
    return sitesOf(
      {
        answers,
        addressOf: (host, boundTo) => hostAddress(addressesOf(host), boundTo),
        isGone: ({ id }) => now - this.#awaySince.get(id)! >= scaled(PROXY_PATIENCE_MS),
        warn,
      },
      before,
    )
  }
}
