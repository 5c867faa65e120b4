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
import type { Scenario, Signal, Site } from './draw.ts'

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
  readonly host: Host
  readonly program: Program
  readonly startedAt: number
  /** When it exited after a signal. */
  endedAt?: number
}

/** The host of the jobs, one for each site, and a spare one for each pod. */
export function hostsFor({ layout, sites }: Scenario): number {
  return 1 + sites.length * (layout === 'pods' ? 2 : 1)
}

/** What the DNS name says. A stale name leads to a host on which nothing listens, and a late one keeps its answer. */
type NameState = 'right' | 'empty' | 'stale' | 'late'

/** The programs of a scenario. They join through one DNS name, which leads to those with a port. A lone hub joins nobody. */
export class Fleet {
  /** Every program that was started, also those that have ended. */
  readonly callers: Caller[] = []
  readonly #scenario: Scenario
  readonly #machines: Machines
  readonly #names: NameServer
  readonly #secret = randomBytes(32)
  /** Where the next program of each site starts. */
  readonly #hosts: Map<Site, Host>
  /** Programs that still run, but that the name no longer lists. */
  readonly #unlisted = new Set<Caller>()
  #name: NameState = 'right'
  #started = 0

  /** @param machines at least {@link hostsFor} the scenario */
  constructor(scenario: Scenario, machines: Machines, names: NameServer) {
    this.#scenario = scenario
    this.#machines = machines
    this.#names = names
    this.#hosts = new Map([JOBS, ...scenario.sites].map((site, index) => [site, machines.hosts[index]!]))
    for (const host of machines.hosts) machines.network.askForNames(host, this.#hostOf(JOBS))
    if (scenario.layout === 'relayed') this.#forceRelay()
  }

  isHub(site: Site): boolean {
    return this.#scenario.layout !== 'pods' && site === this.#scenario.sites[0]
  }

  /** The newest program of a site. */
  callerOn(site: Site): Caller {
    return this.callers.findLast((caller) => caller.site === site)!
  }

  async publish(name: NameState = this.#name): Promise<void> {
    this.#name = name
    if (name === 'late') return
    const hosts = { right: this.#hostsWithPort(), empty: [], stale: [this.#hostOf(JOBS)] }[name]
    await this.#names.lead(
      PEERS,
      hosts.map(({ address }) => address),
    )
  }

  /** Blocks TCP between the present hosts of some sites and all other hosts, until disposal. */
  separate(side: readonly Site[], verdict: Verdict): Disposable {
    const hosts = side.map((site) => this.#hostOf(site))
    const others = this.#machines.hosts.filter((host) => !hosts.includes(host))
    const rules = hosts.map((host) => block(this.#machines.network.router, host, others, verdict))
    return { [Symbol.dispose]: () => rules.forEach((rule) => rule[Symbol.dispose]()) }
  }

  /** Starts a successor on a spare host, beside the program that runs. */
  async surge(old: Caller, { isListed = true } = {}): Promise<void> {
    const used = [...this.#hosts.values(), ...this.#running().map(({ host }) => host)]
    this.#hosts.set(
      old.site,
      this.#machines.hosts.find((host) => !used.includes(host))!,
    )
    if (!isListed) this.#unlisted.add(old)
    await this.publish()
    await this.start(old.site)
  }

  /** Declared electors and the jobs keep their files, as every host does. A pod has new ones. */
  async start(site: Site): Promise<Caller> {
    const label = `${site.name}.${++this.#started}`
    const keepsFiles = !this.#isPod(site) || this.#scenario.mode === 'electors'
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
    const caller = { label, site, host, program, startedAt: monotonic() }
    this.callers.push(caller)
    return caller
  }

  /** The next pod on that host gets another address. */
  async end(caller: Caller, signal: Signal): Promise<void> {
    caller.program.kill(signal)
    await caller.program.waitForExit(START_MS)
    caller.endedAt = monotonic()
    if (this.#isPod(caller.site)) this.#machines.network.readdress(caller.host)
    await this.publish()
  }

  /** The rules stay until the network ends. */
  #forceRelay(): void {
    const { sites } = this.#scenario
    const closed = sites.filter((site) => site.hasPort && !this.isHub(site)).map((site) => this.#hostOf(site))
    for (const site of sites.filter(({ hasPort }) => !hasPort))
      block(this.#machines.network.router, this.#hostOf(site), closed, 'drop')
  }

  #isPod(site: Site): boolean {
    return site !== JOBS && !this.isHub(site) && this.#scenario.layout !== 'relayed'
  }

  #running(): Caller[] {
    return this.callers.filter(({ endedAt }) => endedAt === undefined)
  }

  #hostsWithPort(): Host[] {
    const next = this.#scenario.sites.filter(({ hasPort }) => hasPort).map((site) => this.#hostOf(site))
    const listed = this.#running().filter((caller) => caller.site.hasPort && !this.#unlisted.has(caller))
    return [...new Set([...next, ...listed.map(({ host }) => host)])]
  }

  #hostOf(site: Site): Host {
    return this.#hosts.get(site)!
  }

  #planOf(site: Site, label: string): Plan {
    const { mode, layout, sites } = this.#scenario
    const { name, hasPort, isEmbedded, cleanUpMs } = site
    const options: Plan['options'] = {
      mesh: MESH,
      name: mode === 'electors' ? name : label,
      profile: 'lan',
      ...(hasPort && { listen: [`0.0.0.0:${PORT}`] }),
      ...(!(layout === 'hub' && hasPort) && { join: [`${PEERS}:${PORT}`] }),
      ...(mode === 'electors' && { arbiter: { quorum: sites.map((elector) => elector.name) } }),
    }
    const replicas = mode === 'replicas' ? sites.length : undefined
    return { label, isJob: site === JOBS, isEmbedded, cleanUpMs, replicas, options }
  }
}
