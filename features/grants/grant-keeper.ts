import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError, LimitExceeded } from '../../node/errors/errors.ts'
import type { Right } from '../../rpc/access/rights.ts'
import { GRANT_REVOCATIONS } from './builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import { type Chain, LATEST_EXPIRY, passOn, readChain } from './format/chain.ts'
import { readRevocation, type Revocation } from './format/revocation.ts'
import { MAX_SHOWN_GRANTS } from './format/shown-grants.ts'
import type { Signer } from './format/signed.ts'
import type { GrantPolicy, GrantSettings } from './grant-state.ts'
import type { GrantStore } from './grant-store.ts'
import { recordGrant } from './record-access.ts'
import { digestOfRevocations, REVOCATION_SYNC_MS, RevocationSync } from './revocation-sync.ts'

/** A root that holds this many live grants takes no more from the network. `--accept` still works. @limit Internal */
// Any member can send one.
const MAX_DELIVERED_GRANTS = 128
/**
 * Revocations that a machine takes from others. Each grant of this machine has such a quota, and all other grants share
 * one.
 * @limit Grants
 */
const MAX_RECEIVED_REVOCATIONS = 4_096

type Apply = (revoked: GrantPolicy['revoked'], held: readonly Uint8Array[]) => Promise<void>

/** Connects a root to its machine's store, and exchanges revocations with other roots. */
export class GrantKeeper {
  readonly store: GrantStore
  readonly #holders: readonly Signer[]
  readonly #tree: string
  readonly #apply: Apply
  readonly #passedOn = new WeakMap<Chain, Uint8Array>()
  #runtime: ActorRuntime | undefined
  #isPolling = false
  /** The ids of the advertised revocations. */
  #advertised = ''

  /** @param tree the id of the tree's signing key */
  constructor(store: GrantStore, identity: Signer, tree: string, apply: Apply) {
    this.store = store
    this.#holders = [store.machine, identity]
    this.#tree = tree
    this.#apply = apply
  }

  attach(runtime: ActorRuntime, settings: GrantSettings): void {
    this.#runtime = runtime
    this.#advertise()
    if (settings.grants === 'required')
      new RevocationSync(runtime, async (root) => await this.#pull(runtime, root)).start()
  }

  /** Hands the store's contents to the tree. */
  async apply(): Promise<void> {
    const { store } = this
    this.#advertise()
    const revoked = [...store.revocations]
      .filter(([, revocation]) => revocation === undefined || this.#isOwn(revocation.chain))
      // A damaged file does not say when its grant expires.
      .map(([id, revocation]) => [id, revocation?.why ?? '', revocation?.chain.expires ?? LATEST_EXPIRY] as const)
    const held = store
      .heldBy(this.#holders)
      .slice(0, MAX_SHOWN_GRANTS)
      .map(({ chain, holder }) => this.#passedOn.getOrInsertComputed(chain, () => passOn(chain, holder, this.#tree)))
    await this.#apply(revoked, held)
  }

  heldRights(): Right[] {
    const live = this.store.heldBy(this.#holders).filter(({ chain }) => this.store.isLive(chain))
    return live.flatMap(({ chain }) => chain.can)
  }

  /** Picks up the files of a command that could not reach this root. */
  poll(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    void this.store
      .refresh()
      .then(() => this.apply())
      .catch(logFailure)
      .finally(() => {
        this.#isPolling = false
      })
  }

  /** Takes a grant or revocation from any member. Returns whether it was stored. */
  async offer(kind: unknown, bytes: unknown): Promise<boolean> {
    try {
      await this.store.refresh()
      if (kind === 'grant') return await this.#takeGrant(readChain(bytes, this.store.mesh))
      await this.#takeRevocation(readRevocation(bytes, this.store.mesh))
      return true
    } finally {
      await this.apply()
    }
  }

  /** Serves `grantRevocations`: those for an issuer's grants that the asker lacks. */
  revocationsFor(issuer: unknown, known: unknown): Uint8Array[] {
    const ids = new Set(Array.isArray(known) ? known : [])
    return this.#revocations()
      .filter(({ chain }) => chain.issuer === issuer && !ids.has(chain.id))
      .slice(0, MAX_RECEIVED_REVOCATIONS)
      .map(({ bytes }) => bytes)
  }

  async #takeGrant(chain: Chain): Promise<boolean> {
    const { store } = this
    if (!this.#holders.some(({ peerId }) => peerId === chain.to)) return false
    if (store.grants.has(chain.id)) return true
    const held = store.heldBy(this.#holders)
    const last = held.length < MAX_DELIVERED_GRANTS ? undefined : held.at(-1)!.chain
    if (last !== undefined && store.isLive(last)) return false
    await Promise.all([last && store.removeGrant(last.id), store.addGrant(chain)])
    return true
  }

  async #takeRevocation(revocation: Revocation): Promise<void> {
    const { store } = this
    const { chain, by, why } = revocation
    if (store.revocations.has(chain.id)) return
    // Separate quotas, so that nobody can use up the room for another holder's revocations.
    const quotaOf = (one: Chain): string => (this.#isOwn(one) ? one.links[0]!.id : '')
    if (
      this.#revocations().filter((other) => quotaOf(other.chain) === quotaOf(chain)).length >= MAX_RECEIVED_REVOCATIONS
    )
      throw new LimitExceeded(
        'MAX_RECEIVED_REVOCATIONS',
        `${MAX_RECEIVED_REVOCATIONS} revocations are stored: revoke the grant on the machine that first issued it`,
      )
    await store.addRevocation(revocation)
    if (this.#isOwn(chain))
      recordGrant(
        this.#runtime?.history,
        'revoked',
        store.infoOf(chain),
        requesterOf(this.#runtime?.discovery, by, 'a holder'),
        why,
      )
  }

  #advertise(): void {
    const ids = this.#revocations().map(({ chain }) => chain.id)
    if (this.#runtime === undefined || ids.join() === this.#advertised) return
    this.#advertised = ids.join()
    this.#runtime.discovery.advertise({ revocations: digestOfRevocations(ids) })
  }

  /** Returns whether the root has answered. */
  async #pull({ rpc, scope }: ActorRuntime, root: ActorRecord): Promise<boolean> {
    const known = this.#revocations().flatMap(({ chain }) => (this.#isOwn(chain) ? [chain.id] : []))
    const call = {
      functionId: GRANT_REVOCATIONS.id,
      args: [this.store.machine.peerId, known],
      timeoutMs: REVOCATION_SYNC_MS,
    }
    const missed = await scope.run(() => rpc.callThrottled(targetOf(root), call)).catch(logFailure)
    if (!Array.isArray(missed)) return false
    for (const bytes of missed.slice(0, MAX_RECEIVED_REVOCATIONS))
      if (!scope.cancelled) await this.offer('revocation', bytes).catch(logFailure)
    return true
  }

  #revocations(): Revocation[] {
    return [...this.store.revocations.values()].filter((one) => one !== undefined)
  }

  #isOwn({ issuer }: Chain): boolean {
    return issuer === this.store.machine.peerId
  }
}

/** The next poll or sync tries again. */
function logFailure(error: unknown): void {
  areaLog('nursery').debug(`could not update the grants: ${describeError(error)}`)
}
