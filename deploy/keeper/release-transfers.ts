import { shuffled } from '../../node/async/shuffled.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import { GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { readStoredVersion } from '../../features/code/cache/stored-version.ts'
import { upload } from '../../features/code/transfer/upload.ts'
import { DEPLOYMENTS, SEND_RELEASE } from '../builtins.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { releasesOf, type SentRelease } from '../records/deployment.ts'
import { KeyedQueue } from '../records/keyed-queue.ts'
import { keptRelease, withCopy } from '../policy/next-record.ts'
import { type Host, includesHost } from '../policy/placement.ts'
import { readDeployments, readSentRelease } from '../records/shapes.ts'
import { describePeerError, otherHosts, ownHost, PEER_ANSWER_MS, portalToPeer, requireRight } from './peers.ts'
import { announcedBy, MAX_PEERS_TRIED } from './plan-gossip.ts'

/** Releases that a host fetches at a time, and those that wait. @limit Deployments, with MAX_WAITING_FETCHES */
const MAX_FETCHES = 8
const MAX_WAITING_FETCHES = 1_024
/** The time for copying one release from host to host. A stalled copy ends much sooner. @limit Internal */
const FETCH_MS = 3_600_000

/** Copies releases, with their code and variables, between hosts. */
export class ReleaseTransfers {
  readonly #deployer: Deployer
  readonly #fetches = new KeyedQueue()
  readonly #slots = new Semaphore(
    MAX_FETCHES,
    MAX_WAITING_FETCHES,
    () => new LimitExceeded('MAX_WAITING_FETCHES', `${MAX_WAITING_FETCHES} releases wait to be fetched`),
  )

  constructor(deployer: Deployer) {
    this.#deployer = deployer
  }

  /** Serves `sendRelease`. */
  async send(peer: string, name: string, id: string): Promise<SentRelease | undefined> {
    const { runtime, records, store } = this.#deployer
    const kept = keptRelease(records.get(name), id)
    if (kept === undefined) return undefined
    const { version } = kept.release
    const portal = await portalToPeer(runtime, peer)
    const unhold = store.hold(version)
    await upload(portal, async () => await readStoredVersion(store.folder, version)).finally(unhold)
    return kept
  }

  /** Makes sure that this host has a release of its plan. @throws GreenroomError `CODE_MISSING` with each peer's reason */
  async fetch(name: string, id: string): Promise<void> {
    const scope = currentScope()
    const fetching = this.#fetches.run(`${id} ${name}`, async () => {
      if (await this.#isIntact(name, id)) return
      await this.#slots.acquire(scope)
      await this.#fetchFromAny(name, id).finally(() => this.#slots.release())
    })
    await untilCancelled(scope, fetching)
  }

  async #isIntact(name: string, id: string): Promise<boolean> {
    const kept = keptRelease(this.#deployer.records.get(name), id)
    if (kept === undefined) return false
    try {
      await this.#deployer.store.check(kept.release.version)
      return true
    } catch {
      // Its files were evicted or damaged, and a peer's replace them.
      return false
    }
  }

  async #fetchFromAny(name: string, id: string): Promise<void> {
    const problems: string[] = []
    for (const host of this.#sources(name)) {
      try {
        if ((await this.#isOn(host, name, id)) && (await this.#fetchFrom(host, name, id))) return
      } catch (error) {
        currentScope().throwIfCancelled()
        problems.push(describePeerError(host, error))
      }
    }
    const lack = 'no host that is up can send that release: start one that has it, or deploy again with --on'
    throw new GreenroomError('CODE_MISSING', problems.join('\n') || lack)
  }

  #sources(name: string): Host[] {
    const { runtime, records } = this.#deployer
    const { hosts } = records.get(name) ?? {}
    if (hosts === undefined) return []
    const peers = shuffled(otherHosts(runtime))
    const holders = peers.filter((host) => includesHost(hosts, host))
    const others = peers.filter((host) => !holders.includes(host) && announcedBy(host) !== undefined)
    return [...holders.slice(0, MAX_PEERS_TRIED), ...others.slice(0, MAX_PEERS_TRIED)]
  }

  /** Unlike the transfer, this question has a short timeout. So a silent host costs little. */
  async #isOn(host: Host, name: string, id: string): Promise<boolean> {
    const portal = await portalToPeer(this.#deployer.runtime, host.id)
    const [status] = readDeployments(await ask(portal.with({ timeoutMs: PEER_ANSWER_MS }), DEPLOYMENTS, name))
    return releasesOf(status).some((release) => release.id === id)
  }

  async #fetchFrom(host: Host, name: string, id: string): Promise<boolean> {
    const { runtime, records, store } = this.#deployer
    const portal = await portalToPeer(runtime, host.id)
    const sent = readSentRelease(await ask(portal.with({ timeoutMs: FETCH_MS }), SEND_RELEASE, name, id))
    if (sent?.release.id !== id) return false
    // An answer passes no guard. The peer has shown its grants with its upload.
    requireRight(runtime, host.id, 'code')
    requireRight(runtime, host.id, 'deploy')
    await store.flush(sent.release.version)
    await records.update(name, (record) => withCopy(record, sent, ownHost(runtime)))
    return true
  }
}
