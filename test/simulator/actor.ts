import type { VerifiedRecord } from '../../discovery/core/registry/fact.ts'
import type { TimerName } from '../../discovery/core/state/input.ts'
import type { CoreState } from '../../discovery/core/state/state.ts'
import type { ProfileName } from '../../discovery/records/profile.ts'
import type { ActorRecord, SeatAdvert, SignedRecord } from '../../discovery/records/record.ts'
import { PROTOCOL } from '../../node/system/release-floor.ts'
import type { Place } from './places.ts'

/** What an actor is made with. */
export interface Birth {
  readonly id: string
  readonly name: string
  readonly inc: number
  readonly place: Place
  readonly core: CoreState
  readonly isOlder: boolean
  readonly address: string
  readonly index: number
  readonly bornAt: number
  readonly above?: { readonly parent: string; readonly root: string } | undefined
}

/** One life of a simulated actor: a core and what a shell would keep for it. */
export class SimulatedActor {
  readonly id: string
  readonly name: string
  readonly root: string
  readonly parent: string | undefined
  readonly inc: number
  readonly place: Place
  readonly core: CoreState
  /** Whether it runs the core of the last release. */
  readonly isOlder: boolean
  /** Its machine's well-known port, a port of this life, or a relayed address. */
  readonly address: string
  /** The number of this life in its simulation, from 0. */
  readonly index: number
  readonly bornAt: number
  readonly timers = new Map<TimerName, number>()
  /** Connections, by peer id. */
  readonly links = new Map<string, Link>()
  running = true
  /** When it stopped running, in virtual time. */
  diedAt = Infinity
  /** Until when the process is stopped; what happens to it meanwhile waits. */
  pausedUntil = 0
  /** What waits for the process to go on. */
  readonly held: { readonly timer: boolean; readonly run: () => void }[] = []
  /** Bytes that it has put on the wire, if they are counted. */
  bytes = 0
  /** Changes of the record's content that a program asked for. */
  edits = 0

  constructor({ id, name, inc, place, core, isOlder, address, index, bornAt, above }: Birth) {
    this.id = id
    this.name = name
    this.inc = inc
    this.place = place
    this.core = core
    this.isOlder = isOlder
    this.address = address
    this.index = index
    this.bornAt = bornAt
    this.parent = above?.parent
    this.root = above?.root ?? id
  }

  /** The profile that its record names. */
  get profile(): ProfileName {
    return this.core.profile.name
  }

  /** What its record says of its seat. */
  get seat(): SeatAdvert | undefined {
    return this.core.seat?.advert
  }

  /** What the process reads from a clock that never goes back, when `now` is the virtual time. */
  localTime(now: number): number {
    return (now - this.bornAt) * this.place.rate
  }

  /** The virtual time at which this actor's clock shows `local`. */
  virtualTime(local: number): number {
    // a hair later, so that rounding never lets a timer run out before its time
    return this.bornAt + local / this.place.rate + 1e-6
  }

  /** The own record as this actor would sign it. */
  sign(version: Pick<ActorRecord, 'inc' | 'rev' | 'seq' | 'status'>): VerifiedRecord {
    return signAs(this, version)
  }
}

/** What a record says of an actor. */
type Described = Pick<SimulatedActor, 'id' | 'name' | 'parent' | 'root' | 'address' | 'edits'> & {
  readonly profile?: ProfileName | undefined
  readonly seat?: SeatAdvert | undefined
  readonly isOlder?: boolean
}

/** The record of an actor, whether it is simulated or not. */
export function signAs(
  { id, name, parent, root, address, edits, profile, seat, isOlder }: Described,
  { inc, rev, seq, status }: Pick<ActorRecord, 'inc' | 'rev' | 'seq' | 'status'>,
): VerifiedRecord {
  const record: ActorRecord = {
    mesh: 'sim',
    peerId: id,
    name,
    ...(parent === undefined ? {} : { parent }),
    root,
    inc,
    rev,
    seq,
    status,
    addrs: [address],
    modules: [],
    ...(parent === undefined && profile !== undefined ? { profile } : {}),
    ...(isOlder === true ? {} : { protocol: PROTOCOL }),
    ...(seat === undefined ? {} : { seat }),
    meta: edits === 0 ? {} : { version: String(edits) },
  }
  return { record, signed: seal(record) }
}

/** Where a life of an actor listens. */
export function addressOf(id: string, index: number): string {
  return `/sim/${id}/${index}`
}

/** One connection between two actors. What is under way on it when it breaks is lost. */
export interface Link {
  readonly a: SimulatedActor
  readonly b: SimulatedActor
  /** What a message takes one way at least. */
  readonly distance: number
  up: boolean
  /** The end whose process died, and until when what it had sent before still arrives. */
  last: { readonly from: SimulatedActor; readonly until: number } | undefined
  /** Whether both ends know that the other one hears gossip. */
  subscribed: boolean
  /** Whether gossip is passed on over it. */
  meshed: boolean
  /** When the last message arrives at either end, so that calm streams stay in order. */
  arrivalAtA: number
  arrivalAtB: number
}

/** The other end of a connection. */
export function otherEnd(link: Link, actor: SimulatedActor): SimulatedActor {
  return link.a === actor ? link.b : link.a
}

const sealed = new WeakMap<Uint8Array, ActorRecord>()
const encoder = new TextEncoder()
const decoder = new TextDecoder()

/** Stands for signing: nobody forges in this simulation. */
export function seal(record: ActorRecord): SignedRecord {
  const bytes = encoder.encode(JSON.stringify(record))
  sealed.set(bytes, record)
  return { bytes, signature: new Uint8Array(64) }
}

/** Stands for verifying. */
export function unseal({ bytes }: SignedRecord): ActorRecord {
  return sealed.get(bytes) ?? (JSON.parse(decoder.decode(bytes)) as ActorRecord)
}
