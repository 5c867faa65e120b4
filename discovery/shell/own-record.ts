import { InvalidArgument } from '../../node/errors/errors.ts'
import { PROTOCOL } from '../../node/system/release-floor.ts'
import type { VerifiedRecord } from '../core/registry/fact.ts'
import { sameStrings, type Version } from '../core/registry/version.ts'
import type { SeatState } from '../core/state/seat-state.ts'
import { type Adverts, NO_ADVERTS } from '../records/adverts.ts'
import type { Metadata } from '../records/metadata.ts'
import type { DiscoveryOptions } from './discovery.ts'
import { proofOf } from '../records/secret-proof.ts'
import {
  BadRecord,
  checkRoom,
  recordLimits,
  signRecord,
  type ActorRecord,
  type ActorStatus,
} from '../records/record.ts'

type OwnRecordOptions = Pick<
  DiscoveryOptions,
  'identity' | 'self' | 'root' | 'mesh' | 'parent' | 'modules' | 'metadata' | 'profile' | 'secret'
>

/** Builds and signs this actor's record. */
export class OwnRecord {
  readonly #options: OwnRecordOptions
  readonly #seat: Pick<SeatState, 'advert'> | undefined
  readonly #onChange: () => void
  #addresses: readonly string[]
  #adverts = NO_ADVERTS

  /** @param onChange called when there is something new to sign */
  constructor(options: OwnRecordOptions, seat: Pick<SeatState, 'advert'> | undefined, onChange: () => void) {
    this.#seat = seat
    this.#options = options
    this.#onChange = onChange
    this.#addresses = limitAddresses(options.self.addresses)
    const version = { inc: Date.now(), rev: 0, seq: 0 }
    options.metadata.link((next) => checkRoom(this.#make(version, 'up', next)), onChange)
  }

  /** Sets the addresses and returns whether they changed. @throws InvalidArgument when the list is empty */
  move(addresses: readonly string[]): boolean {
    const next = limitAddresses(addresses)
    if (next.length === 0) throw new InvalidArgument('addresses are empty: an actor needs at least one address')
    if (sameStrings(next, this.#addresses)) return false
    const before = this.#addresses
    this.#addresses = next
    try {
      checkRoom(this.#make({ inc: Date.now(), rev: 0, seq: 0 }, 'up', this.#options.metadata.value))
    } catch (error) {
      this.#addresses = before
      throw error
    }
    this.#onChange()
    return true
  }

  /** Replaces some of a root's adverts. */
  advertise(changed: Partial<Adverts>): void {
    this.#adverts = { ...this.#adverts, ...changed }
  }

  sign(version: Version, status: ActorStatus): VerifiedRecord {
    const { identity, metadata, parent } = this.#options
    const plain = this.#make(version, status, metadata.value)
    const record = parent === undefined ? this.#withAdverts(plain) : plain
    return { record, signed: signRecord(record, identity.privateKey) }
  }

  /** Adverts must take none of the user's room. Their shortest form fits into the room that is reserved for growth. */
  #withAdverts(plain: ActorRecord): ActorRecord {
    const record = { ...plain, adverts: this.#adverts }
    try {
      checkRoom(record)
      return record
    } catch (error) {
      if (!(error instanceof BadRecord)) throw error
      const { awaits, revocations } = this.#adverts
      // That room holds only one of the two.
      const shortest = revocations === undefined ? awaits && { awaits: true as const } : { revocations }
      return { ...plain, adverts: { publishes: true, ...shortest } }
    }
  }

  #make({ inc, rev, seq }: Version, status: ActorStatus, meta: Metadata): ActorRecord {
    const { self, root, mesh, parent, modules, secret, profile } = this.#options
    return {
      mesh,
      peerId: self.id,
      name: self.name,
      ...(parent === undefined ? { profile: profile.name } : { parent: parent.id }),
      root,
      inc,
      rev,
      seq,
      addrs: this.#addresses,
      status,
      modules,
      meta,
      protocol: PROTOCOL,
      ...(this.#seat && { seat: this.#seat.advert }),
      ...(secret === undefined ? {} : { proof: proofOf(secret(), self.id) }),
    }
  }
}

function limitAddresses(addresses: readonly string[]): readonly string[] {
  return addresses.slice(0, recordLimits.addrs)
}
