import { hkdfSync } from 'node:crypto'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { GRANT_UPDATE } from './builtins.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { ActorProcess } from '../../nursery/process/actor-process.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import { type Chain, parseChain, passOn, readChain } from './format/chain.ts'
import { fitShown, MAX_SHOWN_GRANTS, selfGrant } from './format/shown-grants.ts'
import type { Signer } from './format/signed.ts'
import { GrantGuard } from './grant-guard.ts'
import { GrantKeeper } from './grant-keeper.ts'
import { type GrantPolicy, type GrantSettings, type GrantState, NO_GRANTS, readRevoked } from './grant-state.ts'
import { GrantStore } from './grant-store.ts'
import { hostedOwners } from '../../nursery/process/hosted-owners.ts'

/**
 * Milliseconds between checks for expired grants, new files, and children that have missed an update.
 * @limit Internal
 */
const GRANT_SWEEP_MS = 1_000
/** Milliseconds that an update waits for busy children. They still get it later. */
const CHILD_UPDATE_MS = 3_000

/** One actor's part in grants: it shows those that its tree holds, guards its requests, and updates its children. */
export class ActorGrants {
  readonly guard: GrantGuard
  /** Only in a root. */
  readonly keeper: GrantKeeper | undefined
  /** Called when this actor shows other grants than before. */
  onShow: () => void = () => {}
  readonly #options: RuntimeOptions & GrantSettings
  /** Derived from the tree key, so that each descendant can pass the tree's grants on to its own peer id. */
  readonly #tree: Signer
  #state: GrantState
  /** Grants for this child alone. They are not stored, since its identity is not either. */
  readonly #own = new Map<string, Chain>()
  readonly #updates = new WeakMap<ActorProcess, { state?: GrantState; sending?: Promise<void> | undefined }>()
  #rpc: Rpc | undefined

  private constructor(options: RuntimeOptions & GrantSettings, tree: Signer, store: GrantStore | undefined) {
    const { name, grants, grantState } = options
    const keys = store && [store.machine, tree].map(({ peerId: key }) => ({ key, name }))
    this.#options = options
    this.#tree = tree
    this.#state =
      grants === 'required' ? { ...NO_GRANTS, authorities: keys!, trustsRoot: true } : (grantState ?? NO_GRANTS)
    this.guard = new GrantGuard(options, this.#state, keys ?? this.#state.authorities)
    this.keeper =
      store && new GrantKeeper(store, options.identity, tree.peerId, (revoked, held) => this.#update(revoked, held))
  }

  static async open(options: RuntimeOptions & GrantSettings): Promise<ActorGrants> {
    if (options.grants === 'required' && options.files === undefined)
      throw new InvalidArgument("only a member of a named mesh can require grants: leave out 'grants'")
    const seed = new Uint8Array(hkdfSync('sha256', options.treeKey, '', 'greenroom/tree-grants/1', 32))
    const privateKey = await generateKeyPairFromSeed('Ed25519', seed)
    const tree = { privateKey, peerId: peerIdFromPrivateKey(privateKey).toString() }
    const grants = new ActorGrants(options, tree, options.files && (await GrantStore.open(options.mesh, options.files)))
    await grants.keeper?.apply()
    return grants
  }

  get state(): GrantState {
    return this.#state
  }

  get holdsAny(): boolean {
    return this.#state.held.length + this.#own.size > 0
  }

  /** The policy of the actors that this one places on other hosts. */
  get policy(): GrantPolicy | undefined {
    const { authorities, revoked } = this.#state
    return this.guard.isRequired
      ? { authorities, revoked: revoked.map(([id, , expires]) => [id, '', expires]) }
      : undefined
  }

  showOn(rpc: Rpc): void {
    this.#rpc = rpc
    this.#show()
  }

  attach(runtime: ActorRuntime): void {
    this.guard.runtime = runtime
    this.keeper?.attach(runtime, this.#options)
    // It may have booted with an older state.
    runtime.children.onAdd = (child) => void this.#updateChild(runtime, child)
    const timer = setInterval(() => {
      this.guard.sweep(runtime)
      this.keeper?.poll()
      for (const child of runtime.children.list()) void this.#updateChild(runtime, child)
    }, GRANT_SWEEP_MS).unref()
    runtime.atEnd(() => clearInterval(timer))
  }

  /** Serves `grantOffer`. Returns whether this actor holds the grant. */
  async offer(kind: unknown, bytes: unknown): Promise<boolean> {
    if (this.keeper !== undefined) return await this.keeper.offer(kind, bytes)
    const chain = readChain(bytes, this.#options.mesh)
    for (const { id, expires } of this.#own.values()) if (expires < Date.now()) this.#own.delete(id)
    if (chain.to !== this.#options.identity.peerId || this.#own.size >= MAX_SHOWN_GRANTS) return false
    this.#own.set(chain.id, chain)
    this.#show()
    return true
  }

  /** Serves `grantUpdate`. */
  async receiveUpdate(revoked: unknown, held: unknown): Promise<void> {
    if (held !== null && !Array.isArray(held)) throw new InvalidArgument('the update of grants is malformed')
    await this.#update(readRevoked(revoked), held?.map((one) => parseChain(one).bytes) ?? this.#state.held)
  }

  async #update(revoked: GrantPolicy['revoked'], held: readonly Uint8Array[]): Promise<void> {
    const { guard } = this
    const holdsOthers = !Buffer.concat(held).equals(Buffer.concat(this.#state.held))
    if (guard.revoke(revoked) || holdsOthers) {
      this.#state = { ...this.#state, revoked: [...guard.revoked.values()], held }
      guard.heldRights = this.keeper?.heldRights() ?? []
      guard.review()
      if (holdsOthers) this.#show()
    }
    const { runtime } = guard
    const sending = runtime?.children.list().flatMap((child) => this.#updateChild(runtime, child) ?? []) ?? []
    if (sending.length > 0) await waitAtMost(CHILD_UPDATE_MS, Promise.all(sending))
  }

  #show(): void {
    const { mesh, identity } = this.#options
    this.#rpc?.showGrants(
      fitShown([
        // The tree's actors on other hosts have another tree key, and know their relatives by this.
        ...(this.guard.isRequired ? [selfGrant(this.#tree, mesh, identity.peerId)] : []),
        ...this.#state.held.map((bytes) => passOn(parseChain(bytes), this.#tree, identity.peerId)),
        ...this.#own.values().map(({ bytes }) => bytes),
      ]),
    )
    this.onShow()
  }

  /** Makes one call at a time. The sweep repeats one that fails. */
  #updateChild({ rpc, scope }: ActorRuntime, child: ActorProcess): Promise<void> | undefined {
    const sharesKey = child.host === undefined && !hostedOwners.has(child)
    const update = this.#updates.get(child) ?? { state: NO_GRANTS }
    if (update.state === this.#state || !(sharesKey || this.guard.isRequired)) return undefined
    this.#updates.set(child, update)
    const send = async (): Promise<void> => {
      const portal = rpc.portal(await child.ready)
      for (let state = this.#state; update.state !== state; state = this.#state) {
        await ask(portal, GRANT_UPDATE, state.revoked, sharesKey ? state.held : null)
        update.state = state
      }
    }
    update.sending ??= scope
      .run(send)
      .catch(() => {})
      .finally(() => {
        update.sending = undefined
      })
    return update.sending
  }
}
