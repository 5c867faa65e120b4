import { createHmac, timingSafeEqual } from 'node:crypto'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'

/** Bytes of the key that a root and its descendants share. */
export const TREE_KEY_BYTES = 32

/**
 * Which callers receive error stacks: actors in the same tree (a root and its descendants), every actor in the mesh, or
 * none.
 */
export type StackPolicy = 'tree' | 'mesh' | 'none'

export const stackPolicyType: OptionType<StackPolicy> = option.oneOf(['tree', 'mesh', 'none'])

/**
 * Proves and verifies that two actors are in the same tree.
 *
 * A proof is HMAC-SHA256 (RFC 2104) with the tree key over the peer ids of prover and verifier. Noise has authenticated
 * both ids, so no other pair of peers can reuse the proof.
 */
export class TreeAuth {
  readonly #self: string
  readonly #treeKey: Uint8Array
  readonly #policy: StackPolicy
  readonly #peerKeys = new Map<string, Uint8Array>()

  /** @param self this actor's peer id */
  constructor(self: string, treeKey: Uint8Array, policy: StackPolicy) {
    if (treeKey.byteLength !== TREE_KEY_BYTES)
      throw new InvalidArgument(`a tree key has ${TREE_KEY_BYTES} bytes, got ${treeKey.byteLength}`)
    this.#self = self
    this.#treeKey = treeKey
    this.#policy = policy
  }

  /** Treats a peer of another tree as part of this one, using a key that only this actor and that tree know. */
  addPeerKey(peer: string, key: Uint8Array): void {
    this.#peerKeys.set(peer, key)
  }

  removePeerKey(peer: string): void {
    this.#peerKeys.delete(peer)
  }

  /** Creates the authentication state for a new lane. The peer starts out unverified. */
  forPeer(peer: string): PeerAuth {
    const key = this.#peerKeys.get(peer) ?? this.#treeKey
    return new PeerAuth(proof(key, this.#self, peer), proof(key, peer, this.#self), this.#policy, key !== this.#treeKey)
  }
}

function proof(key: Uint8Array, from: string, to: string): Uint8Array {
  return createHmac('sha256', key).update(`greenroom/kinship/1\n${from}\n${to}`).digest()
}

/** The tree authentication state of one lane's peer. */
export class PeerAuth {
  /** This actor's proof, to send to the peer. */
  readonly proof: Uint8Array
  /** Whether the peer was placed on another host, which therefore knows its key. */
  readonly hasPeerKey: boolean
  readonly #expected: Uint8Array
  readonly #policy: StackPolicy
  #sameTree = false

  constructor(proof: Uint8Array, expected: Uint8Array, policy: StackPolicy, hasPeerKey = false) {
    this.hasPeerKey = hasPeerKey
    this.proof = proof
    this.#expected = expected
    this.#policy = policy
  }

  /** Whether the peer has proved that it belongs to this actor's tree. */
  get sameTree(): boolean {
    return this.#sameTree
  }

  /** Whether failures that are sent to the peer carry stacks. */
  get seesStacks(): boolean {
    return this.#policy === 'mesh' || (this.#policy === 'tree' && this.#sameTree)
  }

  /** Checks the peer's proof, which is untrusted input. A wrong proof changes nothing. */
  verify(proof: unknown): void {
    if (proof instanceof Uint8Array && proof.byteLength === this.#expected.byteLength)
      this.#sameTree ||= timingSafeEqual(proof, this.#expected)
  }
}
