import { areaLog } from '../../node/actor/log.ts'
import { setNewest } from '../../node/async/bounded.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, type GreenroomError, showActor } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { releaseTooOld, STOP_OLD_MEMBER } from '../../node/system/release-floor.ts'
import { PING } from '../../rpc/builtins.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { compareAge } from '../core/registry/version.ts'
import { targetOf } from '../records/actor-info.ts'
import type { ActorRecord } from '../records/record.ts'
import type { Discovery } from './discovery.ts'

/** The oldest roots without a protocol number that a root checks before its start ends. @limit Internal */
// Those of a small mesh become its neighbours anyway.
const MAX_CHECKS_AT_START = 12
/** The peers whose checks are remembered. @limit Internal */
const MAX_CHECKED_PEERS = 4_096

/**
 * Keeps members below the floor out of the mesh. A root that meets one while it starts does not start. A running actor
 * logs the same error, and shuts that member out.
 *
 * A record without a protocol number is of the last release, or too old. A lane shows which, so such a peer gets a ping
 * when it is connected.
 */
export class Floor {
  readonly #discovery: Discovery
  readonly #network: Network
  readonly #shutOut: (record: ActorRecord) => void
  readonly #checks = new Map<string, { readonly inc: number; readonly done: Promise<void> }>()
  /** Takes the error that fails a root's start. A check can end before the start waits for it. */
  #startRefusal: PromiseWithResolvers<GreenroomError> | undefined = Promise.withResolvers()

  /** @param shutOut tells the core of a member that is too old */
  constructor(discovery: Discovery, network: Network, shutOut: (record: ActorRecord) => void) {
    this.#discovery = discovery
    this.#network = network
    this.#shutOut = shutOut
    const { rpc, state } = discovery
    rpc.onTooOld(({ id }) => this.#refuse(id))
    rpc.findOlderPeers((id) => {
      const record = state.registry.get(id)
      return record && record.protocol === undefined && { name: record.name, id }
    })
    rpc.refuseCallers((peerId) => (state.tooOld.has(peerId) ? releaseTooOld('this program').message : undefined))
    network.onConnect((peerId) => this.checkIfConnected(peerId))
  }

  checkIfConnected(peerId: string): void {
    const record = this.#discovery.state.registry.get(peerId)
    if (record !== undefined && record.protocol === undefined && this.#network.isConnected(peerId))
      void this.#check(record)
  }

  /** Waits for the join, and then briefly for the checks of other roots. @throws GreenroomError `RELEASE_TOO_OLD` */
  async requireOnJoin(joined: Promise<void>): Promise<void> {
    if (!this.#isRoot || this.#startRefusal === undefined) return await joined
    const checked = joined.then(async () => await this.#checkRoots())
    const refusal = await Promise.race([this.#startRefusal.promise, checked])
    if (refusal !== undefined) throw refusal
    this.#startRefusal = undefined
  }

  get #isRoot(): boolean {
    return this.#discovery.root === this.#discovery.self.id
  }

  async #checkRoots(): Promise<void> {
    const { registry, profile } = this.#discovery.state
    const unnumbered = [...registry.roots()].filter(({ protocol }) => protocol === undefined)
    if (unnumbered.length === 0) return
    const oldest = unnumbered.sort(compareAge).slice(0, MAX_CHECKS_AT_START)
    await waitAtMost(profile.dialTimeout, Promise.all(oldest.map(async (record) => await this.#check(record))))
  }

  async #check(record: ActorRecord): Promise<void> {
    const { peerId, inc } = record
    if (this.#checks.get(peerId)?.inc !== inc)
      setNewest(this.#checks, peerId, { inc, done: this.#ping(record) }, MAX_CHECKED_PEERS)
    await this.#checks.get(peerId)?.done
  }

  async #ping(record: ActorRecord): Promise<void> {
    const { rpc, life } = this.#discovery
    try {
      await outsideScopes(async () => await life.run(async () => await ask(rpc.portal(targetOf(record)), PING)))
    } catch (error) {
      // The lane has reported a peer that is too old. Any other is checked again on its next connection.
      this.#checks.delete(record.peerId)
      areaLog('discovery').debug(`the release of '${record.name}' was not confirmed: ${describeError(error)}`)
    }
  }

  #refuse(peerId: string): void {
    const { registry, tooOld } = this.#discovery.state
    const record = registry.stored(peerId)?.record
    if (record === undefined || tooOld.has(peerId)) return
    const error = releaseTooOld(showActor({ name: record.name, id: peerId }))
    if (this.#isRoot && this.#startRefusal !== undefined) return this.#startRefusal.resolve(error)
    areaLog('discovery').error(`${error.message}. ${STOP_OLD_MEMBER}`)
    this.#shutOut(record)
    // This ends its running calls. It may connect again, as it must after its upgrade.
    this.#network.drop(peerId, error, 0)
  }
}
