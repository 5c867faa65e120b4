import { ask } from '../../rpc/functions/define-builtin.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { DEPLOYMENTS } from '../builtins.ts'
import { findHost, type Host } from '../policy/placement.ts'
import type { DeploymentStatus } from '../records/deployment.ts'
import { readDeployments } from '../records/shapes.ts'
import { blocksReadiness, type Unready } from '../records/unready.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { otherHosts, portalToPeer } from './peers.ts'
import { MAX_PEERS_TRIED } from './plan-gossip.ts'

/** How long a host whose deployment has not started waits to hear whether it serves elsewhere. @limit Internal */
const SERVES_ELSEWHERE_MS = 1_000

/** Knows whether a host serves its deployments yet, after the start of its root. */
export class StartUp {
  readonly #deployer: Deployer
  readonly #list: () => DeploymentStatus[]
  /** The names whose first start has failed, until they serve. Undefined until all first starts have ended. */
  #failed: Set<string> | undefined

  /** @param list returns the host's deployments with their activities */
  constructor(deployer: Deployer, list: () => DeploymentStatus[]) {
    this.#deployer = deployer
    this.#list = list
  }

  /** Call it when each deployment has had its first attempt. */
  finish(): void {
    this.#failed = new Set(this.#notServing().map(({ name }) => name))
  }

  /** Serves `unreadyDeployments`. */
  async unready(): Promise<Unready[]> {
    const waiting = this.#notServing()
    if (this.#failed === undefined)
      return waiting.length === 0 ? [{ state: 'starting' }] : waiting.map(({ name }) => ({ name, state: 'starting' }))
    const failed = waiting.filter(({ name }) => this.#failed!.has(name))
    this.#failed = new Set(failed.map(({ name }) => name))
    return await Promise.all(failed.map(async (status) => await this.#judge(status)))
  }

  /** Answers `/readyz`, for which a later failure counts too. Anyone may ask that, so it names no deployment. */
  async whyNotServing(): Promise<string | undefined> {
    if (this.#failed === undefined) return 'it is starting its deployments'
    const unready = await Promise.all(this.#notServing().map(async (status) => await this.#judge(status)))
    return unready.some(blocksReadiness)
      ? "a deployment serves only on other hosts: see 'greenroom deployments'"
      : undefined
  }

  #notServing(): DeploymentStatus[] {
    const isWanted = ({ current, activity }: DeploymentStatus): boolean =>
      current !== undefined || activity?.type === 'catching up'
    return this.#list().filter((status) => isWanted(status) && !serves(status))
  }

  /** A host that cannot get a release, as for lack of a grant, has never served it. So nobody counts on it. */
  async #judge(status: DeploymentStatus): Promise<Unready> {
    const { name, current, problem = status.activity?.problem } = status
    const isAlone = current !== undefined && (await this.#servesElsewhere(status))
    return { name, state: isAlone ? 'failing' : 'down', problem }
  }

  async #servesElsewhere({ name, hosts }: DeploymentStatus): Promise<boolean> {
    const { runtime } = this.#deployer
    const peers = otherHosts(runtime).filter((host) => findHost(hosts, host) !== undefined)
    const servesOn = async ({ id }: Host): Promise<boolean> => {
      const statuses = readDeployments(await ask(await portalToPeer(runtime, id), DEPLOYMENTS, name))
      return statuses.some((status) => status.name === name && serves(status))
    }
    const answers = await askAll(peers.slice(0, MAX_PEERS_TRIED), servesOn, SERVES_ELSEWHERE_MS)
    return answers.some(({ value }) => value === true)
  }
}

function serves({ ready = 0 }: DeploymentStatus): boolean {
  return ready > 0
}
