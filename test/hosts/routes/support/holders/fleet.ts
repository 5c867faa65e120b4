import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { type Program, startProgram } from '../../../../support/program.ts'
import { block, type Verdict } from '../../../support/firewall.ts'
import type { Machines } from '../../../support/machines.ts'
import { shareSecret } from '../../../support/member.ts'
import { monotonic } from '../../../support/monotonic.ts'
import type { NameServer } from '../../../support/name-server.ts'
import type { Host } from '../../../support/network.ts'
import type { Plan } from '../../fixtures/caller.ts'
import type { Scenario, Site } from './draw.ts'

const MESH = 'holders'
const PEERS = 'peers.test'
const PORT = 4001
const CALLER = new URL('../../fixtures/caller.ts', import.meta.url)
/** The timeout of a start or an exit, on an idle machine. */
const START_MS = 30_000

/** The site of the short jobs. Its host also serves the DNS name. */
export const JOBS: Site = { name: 'jobs', hasPort: false, isEmbedded: false, cleanUpMs: 0 }

export interface Caller {
  /** The site's name, and a number that no other program has. */
  readonly label: string
  readonly site: Site
  readonly program: Program
  readonly startedAt: number
  /** When it exited after a signal. */
  endedAt?: number
}

/** The programs of a scenario. All but a hub join through one DNS name, which leads to the sites with a port. */
export class Fleet {
  /** Every program that was started, also those that have ended. */
  readonly callers: Caller[] = []
  readonly #scenario: Scenario
  readonly #machines: Machines
  readonly #names: NameServer
  readonly #secret = randomBytes(32)
  #started = 0

  /** @param machines that of the jobs, and then one for each site */
  constructor(scenario: Scenario, machines: Machines, names: NameServer) {
    this.#scenario = scenario
    this.#machines = machines
    this.#names = names
    for (const host of machines.hosts) machines.network.askForNames(host, this.#hostOf(JOBS))
  }

  isHub(site: Site): boolean {
    return site.hasPort && this.#scenario.sites.some(({ hasPort }) => !hasPort)
  }

  /** The newest program of a site. */
  callerOn(site: Site): Caller {
    return this.callers.findLast((caller) => caller.site === site)!
  }

  /** A stale name leads to a host on which nothing listens. */
  async publish(name: 'right' | 'empty' | 'stale'): Promise<void> {
    const sites = { right: this.#scenario.sites.filter(({ hasPort }) => hasPort), empty: [], stale: [JOBS] }[name]
    await this.#names.lead(
      PEERS,
      sites.map((site) => this.#hostOf(site).address),
    )
  }

  /** Blocks TCP between some sites and the other services, until disposal. */
  separate(side: readonly Site[], verdict: Verdict): Disposable {
    const others = this.#scenario.sites.filter((site) => !side.includes(site)).map((site) => this.#hostOf(site))
    const rules = side.map((site) => block(this.#machines.network.router, this.#hostOf(site), others, verdict))
    return { [Symbol.dispose]: () => rules.forEach((rule) => rule[Symbol.dispose]()) }
  }

  /** A hub, an elector and the jobs keep their files. Any other program has new ones, as a pod has. */
  async start(site: Site): Promise<Caller> {
    const label = `${site.name}.${++this.#started}`
    const keepsFiles = site === JOBS || this.isHub(site) || this.#scenario.mode === 'electors'
    const files = join(this.#machines.directory, keepsFiles ? site.name : label)
    shareSecret(MESH, [files], this.#secret)
    const host = this.#hostOf(site)
    const env = {
      ...this.#machines.env(host),
      XDG_RUNTIME_DIR: files,
      XDG_STATE_HOME: join(files, 'state'),
      XDG_CONFIG_HOME: join(files, 'config'),
    }
    const args = [JSON.stringify(this.#planOf(site, label))]
    const program = await startProgram(CALLER, { args, env, command: host.command })
    await program.waitForLine(/^ready$/, START_MS)
    const caller = { label, site, program, startedAt: monotonic() }
    this.callers.push(caller)
    return caller
  }

  /** The next program of the site gets another address, unless it is the hub. */
  async end(site: Site, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const caller = this.callerOn(site)
    caller.program.kill(signal)
    await caller.program.waitForExit(START_MS)
    caller.endedAt = monotonic()
    if (!this.isHub(site)) this.#machines.network.readdress(this.#hostOf(site))
    await this.publish('right')
  }

  #hostOf(site: Site): Host {
    return this.#machines.hosts[this.#scenario.sites.indexOf(site) + 1]!
  }

  #planOf(site: Site, label: string): Plan {
    const { mode, sites } = this.#scenario
    const { name, hasPort, isEmbedded, cleanUpMs } = site
    const options: Plan['options'] = {
      mesh: MESH,
      name,
      profile: 'lan',
      ...(hasPort && { listen: [`0.0.0.0:${PORT}`] }),
      ...(!this.isHub(site) && { join: [`${PEERS}:${PORT}`] }),
      ...(mode === 'electors' && { arbiter: { quorum: sites.map((elector) => elector.name) } }),
    }
    const replicas = mode === 'replicas' ? sites.length : undefined
    return { label, isJob: site === JOBS, isEmbedded, cleanUpMs, replicas, options }
  }
}
