import { createHash } from 'node:crypto'
import type { BackgroundTask } from '../../node/async/background-task.ts'
import { equalJitter } from '../../node/async/backoff.ts'
import { evictOldest } from '../../node/async/bounded.ts'
import { shuffled } from '../../node/async/shuffled.ts'
import { PLANS_GROUP } from '../../discovery/records/plans-group.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { askAll, askWithin } from '../../nursery/inspect/ask-all.ts'
import { MERGE_PLANS, SEND_PLANS } from '../builtins.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { withPlan } from '../policy/next-record.ts'
import type { Host } from '../policy/placement.ts'
import { canonical, type Plan } from '../policy/plan.ts'
import { readPlans } from '../records/shapes.ts'
import { describePeerError, otherHosts, ownHost, PEER_ANSWER_MS, portalToPeer } from './peers.ts'
import { keeperTask } from './keeper-task.ts'

/** Plans in one message. @limit Internal */
const PLANS_PER_MESSAGE = 8
/** Peers that a host asks for one thing in one attempt. Each attempt chooses anew. @limit Internal */
export const MAX_PEERS_TRIED = 8
/** Digests of other hosts that are remembered as merged. @limit Internal */
const MAX_MERGED_DIGESTS = 1_024
/** Up to this many hosts, plans spread without delay. */
const FEW_HOSTS = 16
/**
 * In a mesh of over 16 hosts, a host that runs no deployment delays fetching a changed plan. The delay grows by this
 * much for each further host.
 * @limit Internal
 */
const PLAN_DELAY_PER_HOST_MS = 200
/** A host waits this many times as long before it announces a digest that it has fetched. */
const REPEAT_FACTOR = 2

/** Spreads plans. The mesh's gossip carries each host's digest, so hosts that agree send each other nothing. */
export class PlanGossip {
  /** Fetches what other hosts know. */
  readonly sync: BackgroundTask
  readonly #deployer: Deployer
  readonly #digests = new WeakMap<Plan, string>()
  /** Under grants, plans may flow one way only. Digests then differ for good. */
  readonly #merged = new Set<string>()
  /** The digest of this host's plans, and the last one that another host has sent. */
  #own: string | undefined
  #received: string | undefined
  #leaveGroup: (() => void) | undefined
  #announceTimer: NodeJS.Timeout | undefined
  #syncTimer: NodeJS.Timeout | undefined

  constructor(deployer: Deployer) {
    this.#deployer = deployer
    this.sync = keeperTask(
      deployer,
      'this host cannot learn of deployments from the others',
      async () => await this.#sync(),
    )
  }

  /**
   * Call it when a plan may have changed. In a large mesh, a digest that has come from another host waits until the
   * rollout has calmed down. Otherwise each of its steps would make every host gossip a new record.
   */
  announce(): void {
    const plans = this.#plans()
    const digest = digestOfAll(plans)
    if (plans.size === 0 || digest === this.#own) return
    this.#own = digest
    this.#noteMerged(digest)
    clearTimeout(this.#announceTimer)
    const delayMs = digest === this.#received ? equalJitter(REPEAT_FACTOR * this.#spreadMs()) : 0
    if (delayMs === 0) this.#joinGroup(digest)
    else this.#announceTimer = setTimeout(() => this.#joinGroup(digest), delayMs).unref()
  }

  /** Call it when another host's digest has changed. In a large mesh, hosts that run nothing do not all ask at once. */
  onOtherDigests(): void {
    const { records } = this.#deployer
    const runsAny = records.names().some((name) => records.get(name)!.current !== undefined)
    const delayMs = runsAny ? 0 : Math.random() * this.#spreadMs()
    if (delayMs === 0) return void this.sync.run()
    this.#syncTimer ??= setTimeout(() => {
      this.#syncTimer = undefined
      void this.sync.run()
    }, delayMs).unref()
  }

  close(): void {
    clearTimeout(this.#announceTimer)
    clearTimeout(this.#syncTimer)
  }

  /** Serves `mergePlans`. */
  async merge(given: unknown, digest?: string): Promise<void> {
    const { records, runtime } = this.#deployer
    // Each record that cannot be read is reported by itself, and must not hold up the others.
    const plans = readPlans(given).filter(({ name }) => !records.unreadable.has(name))
    this.#received = digest
    for (const plan of plans) await records.update(plan.name, (record) => withPlan(record, plan, ownHost(runtime)))
    if (digest !== undefined) this.#noteMerged(digest)
  }

  /** Serves `sendPlans`. */
  async send(peer: string, known: readonly string[]): Promise<void> {
    const portal = (await portalToPeer(this.#deployer.runtime, peer)).with({ timeoutMs: PEER_ANSWER_MS })
    const plans = this.#plans()
    const digest = digestOfAll(plans)
    for (const one of known) plans.delete(one)
    const news = [...plans.values()]
    while (news.length > PLANS_PER_MESSAGE) await ask(portal, MERGE_PLANS, news.splice(0, PLANS_PER_MESSAGE))
    await ask(portal, MERGE_PLANS, news, digest)
  }

  /** For a host that starts. Others may have started with it, and have yet to announce their digests. */
  async firstSync(): Promise<void> {
    const silent = shuffled(otherHosts(this.#deployer.runtime).filter((host) => announcedBy(host) === undefined))
    // A failure is no news here, because `sync` asks that host later.
    const asking = askAll(silent.slice(0, MAX_PEERS_TRIED), async (host) => await this.#pull(host), PEER_ANSWER_MS)
    await Promise.all([asking, this.sync.run()])
  }

  #spreadMs(): number {
    const hosts = this.#deployer.runtime.discovery.state.registry.members(CODE_GROUP).length
    return Math.max(0, hosts - FEW_HOSTS) * PLAN_DELAY_PER_HOST_MS
  }

  #joinGroup(digest: string): void {
    if (this.#deployer.isLeaving) return
    this.#leaveGroup?.()
    try {
      this.#leaveGroup = this.#deployer.runtime.discovery.metadata.join(PLANS_GROUP + digest)
    } catch (error) {
      areaLog('deploy').warn(`other hosts cannot catch up from this one: ${describeError(error)}`)
    }
  }

  async #sync(): Promise<void> {
    const byDigest = Map.groupBy(shuffled(otherHosts(this.#deployer.runtime)), announcedBy)
    byDigest.delete(undefined)
    const pulls = Array.from(byDigest, async ([digest, hosts]) => await this.#pullDigest(digest!, hosts))
    const [problem] = (await Promise.all(pulls)).flat()
    if (problem !== undefined) throw new GreenroomError('DEPLOY_FAILED', problem)
  }

  /** Returns why each host has failed, unless one has not. */
  async #pullDigest(digest: string, hosts: readonly Host[]): Promise<string[]> {
    if (this.#merged.has(digest)) return []
    const problems: string[] = []
    // Only the first attempt avoids a dial, so that connected hosts which refuse cannot keep the others from being asked.
    const connected = hosts.find(({ id }) => this.#deployer.runtime.network.isConnected(id)) ?? hosts[0]!
    for (const host of [...new Set([connected, ...hosts])].slice(0, MAX_PEERS_TRIED)) {
      if (this.#merged.has(digest)) break
      try {
        await askWithin(PEER_ANSWER_MS, async () => await this.#pull(host))
        // The host may have newer plans than it announces, and those include the earlier ones.
        this.#noteMerged(digest)
      } catch (error) {
        problems.push(describePeerError(host, error))
      }
    }
    return this.#merged.has(digest) ? [] : problems
  }

  async #pull({ id }: Host): Promise<void> {
    await ask(await portalToPeer(this.#deployer.runtime, id), SEND_PLANS, [...this.#plans().keys()])
  }

  #noteMerged(digest: string): void {
    this.#merged.add(digest)
    evictOldest(this.#merged, MAX_MERGED_DIGESTS)
  }

  /** By digest. */
  #plans(): Map<string, Plan> {
    const { records } = this.#deployer
    const plans = records.names().map((name) => records.get(name)!.plan)
    const digestOf = (plan: Plan): string => this.#digests.getOrInsertComputed(plan, () => hash(canonical(plan)))
    return new Map(plans.map((plan) => [digestOf(plan), plan]))
  }
}

/** The digest of a host's plans. Undefined if it has none. */
export function announcedBy({ groups }: Host): string | undefined {
  return groups.find((group) => group.startsWith(PLANS_GROUP))?.slice(PLANS_GROUP.length)
}

function digestOfAll(plans: ReadonlyMap<string, Plan>): string {
  return hash([...plans.keys()].toSorted().join())
}

function hash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}
