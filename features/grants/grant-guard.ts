import { Cancelled, type NotGranted } from '../../node/errors/errors.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { decide, type Decision, type Permit, type Principal, refusal } from '../../rpc/access/decide.ts'
import type { Guard, GuardedCall } from '../../rpc/access/guard.ts'
import type { Need } from '../../rpc/access/needs.ts'
import { isSubset, type Right } from '../../rpc/access/rights.ts'
import { exposedAs } from '../../rpc/functions/exposed.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { HOSTS_GROUP } from '../../nursery/placement/host-choice.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import type { Chain } from './format/chain.ts'
import { verifyShown } from './format/shown-grants.ts'
import type { Authority, GrantState, RevokedGrant } from './grant-state.ts'
import { EXPIRED_GRANT_MS } from './grant-store.ts'
import { hostedOwners } from '../../nursery/process/hosted-owners.ts'
import { recordRefusal } from './record-access.ts'
import type { Builtins } from '../../rpc/functions/builtins.ts'

interface KnownPeer {
  readonly isOwnTree: boolean
  readonly chains: readonly Chain[]
  /** Allowed calls of exposed functions, so that the hot path is two look-ups and a clock read. */
  readonly calls: Map<string, { readonly needs: readonly Need[]; readonly expires: number }>
}

/** What can end a grant: its expiry, or the revocation of any of its links. */
export interface ChainTerms {
  readonly ids: readonly string[]
  readonly expires: number
}

type ChainPermit = Permit & ChainTerms

const OWN_TREE: Principal<ChainPermit> = { role: 'own tree', permits: [] }

/** Knows what each peer of one actor has shown, and asks `decide` about its requests. */
export class GrantGuard implements Guard {
  /** Set once the actor has booted. Requests can arrive earlier. */
  runtime: ActorRuntime | undefined
  /** Called when a peer may have gained or lost a right. */
  onChange: () => void = () => {}
  /** An open root guards the topics and relays that it holds rights for, or any member could use those through it. */
  heldRights: readonly Right[] = []
  readonly revoked = new Map<string, RevokedGrant>()
  /** `allowDebug` is a setting of the debugger. */
  readonly #options: RuntimeOptions & { readonly allowDebug?: boolean | undefined }
  readonly #state: GrantState
  readonly #authorities: readonly Authority[]
  readonly #peers = new Map<string, KnownPeer>()
  #reviewedAt = Date.now()

  /** @param authorities the keys to honour, which an open root has too */
  constructor(options: RuntimeOptions, state: GrantState, authorities: readonly Authority[]) {
    this.#options = options
    this.#state = state
    this.#authorities = authorities
    this.revoke(state.revoked)
  }

  get isRequired(): boolean {
    return this.#state.authorities.length > 0
  }

  greet(peer: string, isOwnTree: boolean, grants: unknown): void {
    const before = this.#peers.get(peer)
    isOwnTree ||= before?.isOwnTree === true
    const chains = isOwnTree ? [] : verifyShown(grants, peer, this.#options.mesh, this.#authorities)
    this.#peers.set(peer, { isOwnTree, chains, calls: new Map() })
    if (chains.length + (before?.chains.length ?? 0) > 0) this.review()
  }

  admit(task: GuardedCall, functionId: string, args: readonly unknown[], builtins: Builtins): void {
    const calls = this.#peers.get(task.peer)?.calls
    let call = calls?.get(functionId)
    if (call === undefined || (call.expires !== Infinity && call.expires <= Date.now())) {
      const needs = [...new Set(builtins.needsOf(functionId, args))]
      const expires = needs.reduce((first, need) => Math.min(first, this.require(task.peer, need)), Infinity)
      call = { needs, expires }
      if (exposedAs(functionId) !== undefined) calls?.set(functionId, call)
    }
    task.needs = call.needs
  }

  admitRelay(task: GuardedCall, functionId: string, builtins: Builtins): void {
    this.admit(task, functionId, [], builtins)
    const need: Right = `call ${functionId}`
    // Of an open root's descendants, only hosted ones can require grants.
    if (this.isRequired || !this.#isHost() || !isSubset([need], this.heldRights)) return
    const decision = decide(this.#principal(task.peer), need, Date.now())
    // This is not recorded, because the peer then calls the actors directly.
    if (!decision.allowed) throw refusal(need, decision, () => 'call each actor directly')
  }

  /** Returns when the right expires. */
  require(peer: string, need: Need): number {
    const decision = this.#decide(peer, need)
    if (!decision.allowed) throw this.#refuse(peer, need, decision)
    return decision.permit?.expires ?? Infinity
  }

  allows(peer: string, need: Need): boolean {
    return this.#decide(peer, need).allowed
  }

  /** Like {@link require}, but returns the refusal. */
  check(peer: string, need: Need): NotGranted | undefined {
    const decision = this.#decide(peer, need)
    return decision.allowed ? undefined : this.#refuse(peer, need, decision)
  }

  /** The live grants that each give a peer this right. Undefined if it needs none. */
  chainsFor(peer: string, right: Right): ChainTerms[] | undefined {
    const { role, permits } = this.#principal(peer)
    if (!this.isRequired || role === 'own tree') return undefined
    return permits
      .filter((permit) => decide({ role, permits: [permit] }, right, Date.now()).allowed)
      .map(({ ids, expires }) => ({ ids, expires }))
  }

  /** Adds revocations, and forgets those whose grants expired long ago. Returns whether anything has changed. */
  revoke(revoked: readonly RevokedGrant[]): boolean {
    const oldest = Date.now() - EXPIRED_GRANT_MS
    let hasChanged = false
    for (const [id, , expires] of this.revoked.values()) if (expires < oldest) hasChanged = this.revoked.delete(id)
    for (const entry of revoked) {
      const [id, , expires] = entry
      // The later expiry wins, so that a placed actor's owner cannot shorten a revocation of its hosting root.
      if (expires <= (this.revoked.get(id)?.[2] ?? oldest)) continue
      this.revoked.set(id, entry)
      hasChanged = true
    }
    return hasChanged
  }

  /** Decides again on all running calls. One that another grant covers goes on. */
  review(): void {
    this.#reviewedAt = Date.now()
    for (const [peer, { isOwnTree, calls }] of this.#peers) {
      if (isOwnTree) continue
      calls.clear()
      for (const task of this.runtime?.rpc.tasksOf(peer) ?? [])
        for (const need of task.needs ?? []) {
          const cause = task.cancelled ? undefined : this.check(peer, need)
          if (cause !== undefined) task.cancel(new Cancelled(this.#options.name, cause.message, { cause }))
        }
    }
    this.onChange()
  }

  /** Ends the calls of expired grants, and forgets departed peers. Topics and placements outlive a lane. */
  sweep({ rpc, discovery }: ActorRuntime): void {
    const hasJustExpired = ({ expires }: Chain): boolean => expires > this.#reviewedAt && expires <= Date.now()
    let hasChanged = false
    for (const [peer, { chains }] of this.#peers) {
      const isGone = discovery.state.registry.get(peer) === undefined && rpc.tasksOf(peer) === undefined
      if (isGone) this.#peers.delete(peer)
      hasChanged ||= chains.some((chain) => isGone || hasJustExpired(chain))
    }
    if (hasChanged) this.review()
  }

  #decide(peer: string, need: Need): Decision {
    const isGuarded =
      this.isRequired || (/^(?:publish|subscribe) /.test(need) && isSubset([need as Right], this.heldRights))
    return isGuarded ? decide(this.#principal(peer), need, Date.now()) : { allowed: true }
  }

  /** A draining hosting root has left the group. */
  #isHost(): boolean {
    const isInGroup = this.runtime?.discovery.metadata.value.groups?.includes(HOSTS_GROUP) === true
    return isInGroup || this.runtime?.children.list().some((child) => hostedOwners.has(child)) === true
  }

  #principal(peer: string): Principal<ChainPermit> {
    const { identity, owner, root, allowDebug } = this.#options
    if (this.#peers.get(peer)?.isOwnTree === true || peer === identity.peerId || peer === owner?.id) return OWN_TREE
    if (peer === root && this.#state.trustsRoot) return OWN_TREE
    const permits = this.#permitsOf(peer)
    const imply = (...can: Right[]): void => void permits.push({ id: '', ids: [], can, expires: Infinity })
    // A hosting root passes its injected faults on to the actors that it hosts.
    if (peer === root) imply('chaos')
    const child = this.runtime?.children.find(peer)
    if (child?.host !== undefined) imply('call *')
    // A placed actor that stops in the debugger holds its owner's timers. With allowDebug this right would be a login.
    if (child?.host !== undefined && allowDebug !== true) imply('debug')
    const hostedFor = child && hostedOwners.get(child)
    if (hostedFor === identity.peerId || this.#peers.get(hostedFor ?? '')?.isOwnTree === true) return OWN_TREE
    return { role: 'member', permits: hostedFor === undefined ? permits : [...permits, ...this.#permitsOf(hostedFor)] }
  }

  #permitsOf(peer: string): ChainPermit[] {
    return (this.#peers.get(peer)?.chains ?? []).map(({ links, can, expires }) => {
      const revoked = links.find(({ id }) => this.revoked.has(id))
      // Users know the ids of the links that they signed, not of those that a holder adds to show a grant.
      const { id } = revoked ?? links.find((link) => link.expires === expires)!
      const [, why] = this.revoked.get(id) ?? []
      return {
        id,
        ids: links.map((link) => link.id),
        can,
        expires,
        ended: revoked && `was revoked${why ? `: ${why}` : ''}`,
      }
    })
  }

  #refuse(peer: string, need: Need, decision: Decision): NotGranted {
    const root = this.runtime?.discovery.state.registry.get(peer)?.root
    const at = shellQuote(this.#authorities[0]!.name)
    const machine = "the id that 'greenroom can' prints on the caller's machine"
    const error = refusal(
      need,
      decision,
      (right) =>
        `on the machine of ${at}, run: greenroom grant ${root ?? 'ID'} ${right} --at ${at} --mesh ${this.#options.mesh} ` +
        (root === undefined ? `(ID is ${machine})` : `(unless the caller keeps its identity, use ${machine})`),
    )
    recordRefusal(this.runtime?.history, requesterOf(this.runtime?.discovery, peer, 'an observer'), error)
    return error
  }
}
