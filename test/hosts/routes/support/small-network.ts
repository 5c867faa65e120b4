import type { Scenario, Site } from './layout.ts'

const hub: Site = { name: 'hub', access: 'open', hasUp: false }
const laptop: Site = { name: 'laptop', access: 'no port', hasUp: false }
const office: Site = { name: 'office', access: 'rejecting NAT', hasUp: false }

/** Two programs that cannot be dialled, and the host that both have joined. */
export const SMALL_NETWORK: Scenario = {
  sites: [hub, laptop, office],
  rounds: [
    [
      { type: 'start', site: hub },
      { type: 'start', site: laptop, seed: { site: hub, form: 'invitation' } },
      { type: 'start', site: office, seed: { site: hub, form: 'host:port' } },
    ],
  ],
}
