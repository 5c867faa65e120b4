import { randomBytes } from 'node:crypto'
import { GreenroomError, InvalidArgument, type ActorRef } from '../../node/errors/errors.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import type { TimedSecret } from '../../node/network/security/mesh-secrets.ts'
import { compareBans, MAX_BANS, signBan, type Ban, type SignedBan } from '../records/ban.ts'
import {
  compareRotations,
  MAX_ANCESTORS,
  MAX_OVERLAP_MS,
  MAX_ROSTER,
  MIN_OVERLAP_MS,
  replaces,
  signRotation,
  type Rotation,
  type SignedRotation,
} from './rotation.ts'
import { secretIdOf } from '../records/secret-proof.ts'

/** Old secrets accepted from members that missed a rotation. @limit Internal */
export const MAX_FORMER_SECRETS = 3
/** How long an old secret is accepted from a member that missed a rotation. @limit Internal */
// After that, an absent member needs a new invitation.
export const RENEW_MS: number = 7 * 24 * 3_600_000
/** How long an absent member is remembered. @limit Internal */
export const KNOWN_MEMBER_MS: number = 30 * 24 * 3_600_000

/** A secret that was replaced. */
export interface FormerSecret {
  readonly secret: Uint8Array
  /** When this machine learnt of the rotation, in milliseconds since the epoch. */
  readonly replacedAt: number
  /** When it stops being valid for new connections. */
  readonly until: number
}

/** When a root was seen here: milliseconds since the epoch. */
export interface Sighting {
  readonly since: number
  readonly last: number
  /** Its last known name. Earlier versions did not store it. */
  readonly name?: string | undefined
  /** The id of its seat, which the roots of one state directory share. */
  readonly machine?: string | undefined
}

/** The stored form of a ledger. */
export interface LedgerContent {
  readonly secret: Uint8Array
  readonly former: readonly FormerSecret[]
  readonly rotation: SignedRotation | undefined
  readonly bans: readonly SignedBan[]
  /** By peer id, least recently seen first. */
  readonly known: ReadonlyMap<string, Sighting>
}

/** The other side of a ledger exchange. */
export interface LedgerPeer {
  readonly id: string
  /** Whether its connection was made with the newest secret. */
  readonly hasNewest: boolean
}

/**
 * A root's record of the mesh's secrets, bans and known members. It has no clock and does no I/O.
 *
 * Bans are a last-writer-wins map of signed entries, so they merge in any order. The highest rotation sets the secret.
 * It is sent only to peers that its author (the roster) or its sender had seen before the rotation. So a peer cannot
 * obtain it with a former secret and a new identity.
 */
export class Ledger {
  readonly mesh: string
  #secret: Uint8Array
  #former: FormerSecret[]
  #rotation: SignedRotation | undefined
  #roster: ReadonlySet<string>
  readonly #bans = new Map<string, SignedBan>()
  readonly #known: Map<string, Sighting>

  constructor(mesh: string, content: LedgerContent) {
    this.mesh = mesh
    this.#secret = content.secret
    this.#former = [...content.former]
    this.#rotation = content.rotation
    this.#roster = new Set(content.rotation?.rotation.roster)
    this.#known = new Map(content.known)
    for (const ban of content.bans) this.#bans.set(ban.ban.peer, ban)
  }

  get content(): LedgerContent {
    return {
      secret: this.#secret,
      former: this.#former,
      rotation: this.#rotation,
      bans: this.banEntries,
      known: this.#known,
    }
  }

  get newest(): Uint8Array {
    return this.#secret
  }

  get rotation(): SignedRotation | undefined {
    return this.#rotation
  }

  /** The secrets for connections, newest first. */
  get secrets(): TimedSecret[] {
    return [{ secret: this.#secret, until: undefined }, ...this.#former.map(({ secret, until }) => ({ secret, until }))]
  }

  /** The secrets that the join endpoint accepts, newest first. */
  joinSecrets(now: number): Uint8Array[] {
    const former = this.#former.filter(({ replacedAt }) => now < replacedAt + RENEW_MS)
    return [this.#secret, ...former.map(({ secret }) => secret)]
  }

  /** All ban entries, including lifted bans. */
  get banEntries(): SignedBan[] {
    return [...this.#bans.values()]
  }

  /** Roots seen within {@link KNOWN_MEMBER_MS}, most recent first. Unknown names are empty. */
  get seen(): ActorRef[] {
    return [...this.#known].map(([id, { name = '' }]) => ({ id, name })).toReversed()
  }

  /** Active bans, oldest first. */
  get banned(): Ban[] {
    return this.banEntries.map(({ ban }) => ban).filter(({ banned }) => banned)
  }

  banOf(peer: string): Ban | undefined {
    const ban = this.#bans.get(peer)?.ban
    return ban?.banned === true ? ban : undefined
  }

  /** Records a root that has proved that it knows the newest secret. Returns whether the ledger should be saved. */
  see(peer: string, now: number, called?: string, seat?: string): boolean {
    const before = this.#known.get(peer)
    const name = called ?? before?.name
    const machine = seat ?? before?.machine
    this.#known.delete(peer)
    this.#known.set(peer, {
      since: before?.since ?? now,
      last: now,
      ...(name && { name }),
      ...(machine && { machine }),
    })
    for (const [other, { last }] of this.#known) {
      if (this.#known.size <= MAX_ROSTER && now - last < KNOWN_MEMBER_MS) break
      this.#known.delete(other)
    }
    if (before === undefined) return true
    return before.name !== name || before.machine !== machine || now - before.last > KNOWN_MEMBER_MS / 30
  }

  /** The roots that were seen on the machine of a root, including that one. */
  rootsBeside(peer: string): string[] {
    const machine = this.#known.get(peer)?.machine
    if (machine === undefined) return [peer]
    return [...this.#known].filter(([, seen]) => seen.machine === machine).map(([id]) => id)
  }

  /** @throws GreenroomError `TOO_MANY_BANS` */
  ban(
    peer: string,
    name: string,
    banned: boolean,
    why: string,
    by: Ban['by'],
    identity: Identity,
    now: number,
  ): SignedBan {
    const serial = (this.#bans.get(peer)?.ban.serial ?? 0) + 1
    const signed = signBan({ peer, name, banned, serial, at: now, by, why }, this.mesh, identity)
    if (this.mergeBan(signed)) return signed
    throw new GreenroomError(
      'TOO_MANY_BANS',
      `${MAX_BANS} members of mesh '${this.mesh}' are banned: unban the oldest, whom the new secret keeps out`,
    )
  }

  /** Returns whether the ledger changed. */
  mergeBan(signed: SignedBan): boolean {
    const { peer } = signed.ban
    const before = this.#bans.get(peer)
    if (before !== undefined && compareBans(signed, before) <= 0) return false
    if (before === undefined && this.#bans.size >= MAX_BANS && !this.#makeRoom()) return false
    this.#bans.delete(peer)
    this.#bans.set(peer, signed)
    // The roots of a machine share their secret, so they all count as newcomers from now on, also after an unban.
    for (const root of this.rootsBeside(peer)) this.#known.delete(root)
    return true
  }

  /**
   * Changes the secret.
   *
   * @param present roots that are seen at the moment, this one included
   * @param secret the new one; default a random one
   * @throws InvalidArgument when the overlap is out of bounds
   */
  rotate(
    overlapMs: number,
    present: Iterable<string>,
    by: Ban['by'],
    identity: Identity,
    now: number,
    secret: Uint8Array = new Uint8Array(randomBytes(32)),
  ): SignedRotation {
    if (!(Number.isInteger(overlapMs) && overlapMs >= MIN_OVERLAP_MS && overlapMs <= MAX_OVERLAP_MS))
      throw new InvalidArgument(
        `the overlap of the old secret must be ${MIN_OVERLAP_MS} to ${MAX_OVERLAP_MS} ms, got ${String(overlapMs)}`,
      )
    for (const peer of present) this.see(peer, now)
    const roster = [...this.#known.keys()].filter((peer) => this.banOf(peer) === undefined).slice(-MAX_ROSTER)
    const at = Math.max(now, (this.#rotation?.rotation.at ?? 0) + 1)
    return this.#sign({ at, overlapMs, by, secret, roster }, identity, now)
  }

  /**
   * Changes the secret, and lets nobody fetch the new one. The rotation has the earliest date that it can have, so that
   * it does not displace the mesh's own.
   */
  rotateAlone(secret: Uint8Array, by: Ban['by'], identity: Identity, now: number): SignedRotation {
    this.#known.clear()
    const at = (this.#rotation?.rotation.at ?? 0) + 1
    return this.#sign({ at, overlapMs: MIN_OVERLAP_MS, by, secret, roster: [by.id] }, identity, now)
  }

  /**
   * Merges a rotation received from a peer.
   *
   * One that leads to the newest secret is only recorded. That happens where a mount has delivered the secret first.
   *
   * Otherwise the sender must know the newest secret or be on its roster, and the rotation must do one of the following:
   * - Replace the newest secret.
   * - Descend from it, and come from a peer that knows it. The missed rotations cannot be verified, but such a peer
   *   could rotate the secret anyway.
   * - Replace a former secret (a concurrent rotation), and have an author on the roster.
   *
   * @param chosen this actor asked `from` for the rotation, and may have missed several
   */
  mergeRotation(signed: SignedRotation, from: LedgerPeer, now: number, chosen = false): 'taken' | 'known' | 'refused' {
    const { rotation } = signed
    if (!this.isBehind(rotation)) return 'known'
    if (this.banOf(rotation.by.id) !== undefined || this.banOf(from.id) !== undefined) return 'refused'
    if (!this.isNewest(rotation.secret) && !this.#mayReplace(signed, from, chosen)) return 'refused'
    this.#adopt(signed, now)
    return 'taken'
  }

  isNewest(secret: Uint8Array): boolean {
    return Buffer.from(secret).equals(this.#secret)
  }

  /** Whether a peer may receive the newest secret. */
  mayKnow({ id, hasNewest }: LedgerPeer): boolean {
    return this.banOf(id) === undefined && (hasNewest || this.#roster.has(id) || this.#sawBefore(id))
  }

  /** Whether a rotation is newer than this ledger's. */
  isBehind(rotation: Pick<Rotation, 'epoch' | 'at' | 'by'>): boolean {
    const head = this.#rotation?.rotation
    return head === undefined || compareRotations(rotation, head) > 0
  }

  /** Whether a secret is the current one or an earlier one. */
  hasHad(secret: Uint8Array): boolean {
    const id = secretIdOf(secret)
    return this.#secretIds().includes(id) || this.#rotation?.rotation.ancestors.includes(id) === true
  }

  /** Whether a banned member may know a secret. Only the last but one is clear, and only if no ban has replaced it. */
  mayHaveLeaked(secret: Uint8Array): boolean {
    if (this.isNewest(secret) || !this.hasHad(secret)) return false
    const last = this.#rotation?.rotation
    return this.banned.some(({ at }) => last?.ancestors[0] !== secretIdOf(secret) || at >= last.at)
  }

  /** Adopts the secret of a local ledger that descends from this one. Returns whether it changed. */
  follow(later: Ledger, now: number): boolean {
    const signed = later.rotation
    if (signed === undefined || !this.isBehind(signed.rotation) || !later.hasHad(this.#secret)) return false
    this.#adopt(signed, now)
    return true
  }

  #sign(fields: Omit<Rotation, 'epoch' | 'ancestors'>, identity: Identity, now: number): SignedRotation {
    const epoch = (this.#rotation?.rotation.epoch ?? 0) + 1
    const ancestors = this.#secretIds().slice(0, MAX_ANCESTORS)
    const signed = signRotation({ ...fields, epoch, ancestors }, this.mesh, this.#secret, identity)
    this.#adopt(signed, now)
    return signed
  }

  #mayReplace(signed: SignedRotation, from: LedgerPeer, chosen: boolean): boolean {
    const { by, ancestors } = signed.rotation
    if (!chosen && !from.hasNewest && !this.#roster.has(from.id)) return false
    if (replaces(signed, this.#secret)) return true
    if (this.#former.some(({ secret }) => replaces(signed, secret))) return this.#roster.has(by.id)
    if (from.hasNewest && ancestors.includes(secretIdOf(this.#secret))) return true
    return chosen && this.#secretIds().some((id) => ancestors.includes(id))
  }

  /**
   * Whether this root saw a peer before the last rotation. The author's clock may be ahead, so the sighting must also
   * precede the rotation's arrival here.
   */
  #sawBefore(id: string): boolean {
    const changedAt = this.#rotation?.rotation.at
    const heardAt = this.#former[0]?.replacedAt
    const since = this.#known.get(id)?.since
    if (changedAt === undefined || heardAt === undefined || since === undefined) return false
    return since < Math.min(changedAt, heardAt)
  }

  /** The ids of the current and the former secrets, newest first. */
  #secretIds(): string[] {
    return this.secrets.map(({ secret }) => secretIdOf(secret))
  }

  #adopt(signed: SignedRotation, now: number): void {
    const { secret, overlapMs, roster } = signed.rotation
    this.#rotation = signed
    this.#roster = new Set(roster)
    if (this.isNewest(secret)) return
    // A root that learns of it late must not open the old secret for another whole overlap.
    const until = Math.max(now + MIN_OVERLAP_MS, Math.min(now, signed.rotation.at) + overlapMs)
    // An older secret never outlasts a newer one.
    const older = this.#former.map((one) => ({ ...one, until: Math.min(one.until, until) }))
    this.#former = [{ secret: this.#secret, replacedAt: now, until }, ...older].slice(0, MAX_FORMER_SECRETS)
    this.#secret = secret
    // A peer first seen after the rotation may know only the old secret. It is added again once it proves the new one.
    for (const [peer, { since }] of this.#known)
      if (since >= Math.min(signed.rotation.at, now) && !this.#roster.has(peer)) this.#known.delete(peer)
  }

  /** Evicts the oldest lifted ban. */
  #makeRoom(): boolean {
    for (const [peer, { ban }] of this.#bans) {
      if (ban.banned) continue
      this.#bans.delete(peer)
      return true
    }
    return false
  }
}

/** A ledger with nothing in it but the secret. */
export function newLedger(mesh: string, secret: Uint8Array): Ledger {
  return new Ledger(mesh, { secret, former: [], rotation: undefined, bans: [], known: new Map() })
}
