import type { Profile } from '../../records/profile.ts'
import type {
  ClaimHandover,
  ClaimLimit,
  ClaimRequest,
  Claims,
  ReplicaRequest,
  Tally,
  VoteRequest,
} from './claim-messages.ts'
import type { Fence, Token } from './token.ts'

/** A name that this actor wants or holds. */
export interface OwnClaim {
  readonly id: number
  readonly name: string
  /** The set of names that it was claimed with. Views show a set as one row. */
  readonly set?: string
  readonly since: number
  fence: Fence | undefined
  /** The other actor that holds the name, according to the arbiter. */
  holder: string | null | undefined
  /** Only with `replicas`. The fence then makes this actor a candidate, which needs votes to hold the name. */
  readonly replica?: OwnReplica | undefined
}

/** The state of a claim with `replicas`. See `leases/replicas.ts`. */
export interface OwnReplica {
  readonly replicas: number
  readonly voter: Voter
  /** Its latest request for votes. */
  asks: VoteRequest | undefined
  /** When the claim is lost without further votes. */
  until: number
  /** Whether a majority has voted for it. */
  isBacked: boolean
  /** The arbiter's last count. */
  tally: Tally | undefined
}

/** This actor as a voter on one name. It outlives the claims of that name by the length of a promise. */
export interface Voter {
  /** When this actor began to claim the name. */
  readonly since: number
  /** When it last had such a claim. */
  calledAt: number
  /** The last request that it has voted for. */
  backs: VoteRequest | undefined
  /** Until then it votes for no other holder. */
  boundUntil: number
}

/** The state of an actor's own claims and of the claims that it forwards. */
export class ClaimState {
  /** Incarnation at boot. */
  life = 0
  /** The sequence number of the last renewal. */
  round = 0
  readonly own = new Map<number, OwnClaim>()
  /** Claims whose lease has just run out, and until when renewals still list them, so that their work can stop. */
  readonly ending = new Map<number, { readonly request: ClaimRequest; readonly until: number }>()
  /** Whether it has ever claimed a set of names. */
  hasSets = false
  /** Send time by round. */
  readonly sentAt = new Map<number, number>()
  /** When the latest acknowledged round was sent: a lease counts from here. */
  ackedAt = -Infinity
  ackedRound = 0
  /** The shorter of this actor's profile and the one in that reply. It sets the lease and the renewal interval. */
  agreed: Profile | undefined
  /** By normalised name. */
  readonly voters = new Map<string, Voter>()
  /** Whether a request or a vote waits for the next renewal. */
  isRenewalDue = false
  /** Return routes by actor and incarnation. */
  readonly routes = new Map<string, Route>()
  /** Each actor's latest renewal that is waiting for a link to the arbiter. */
  readonly undelivered = new Map<string, Claims>()
  /** When a renewal was last sent or queued for a remote arbiter. */
  passedAt = -Infinity
  table: ClaimTable | undefined
  /** The grants that a leaving arbiter handed over, and when. */
  inherited: (ClaimHandover & { readonly at: number }) | undefined
  /** Whether a mesh that this root does not know of may hold leases. */
  mayHaveRival = false
}

/** The return route to an actor whose renewal was forwarded. */
interface Route {
  readonly actor: string
  readonly life: number
  readonly via: string
  /** Whether `via` is a child. */
  readonly isBelow: boolean
}

/** One claim as the arbiter knows it. */
export interface Claimant {
  readonly id: number
  readonly name: string
  readonly party: Party
  /** When it began to wait, on the arbiter's clock. */
  readonly since: number
  fence: Fence | undefined
  /** Why the claim was lost or refused. */
  over: 'lost' | ClaimLimit | undefined
  replica?: ReplicaRequest | undefined
}

/** An actor with claims as the arbiter knows it. */
export interface Party {
  readonly key: string
  readonly actor: string
  readonly life: number
  /** The neighbour, or the arbiter itself, by which it is reached. */
  via: string
  round: number
  /** When its lease has certainly expired, unless it renews. */
  expiresAt: number
  readonly claims: Map<number, Claimant>
}

/** A name's holder and wait queue. */
export interface Entry {
  holder: Claimant | undefined
  /** Longest waiting first. */
  readonly queue: Claimant[]
}

/** The arbiter's table of claims. */
export interface ClaimTable {
  token: Token
  /** The term offset of new grants. */
  offset: number
  /** The end of the grace period, after which free names are granted. */
  openAt: number
  /** The time by which the previous arbiter has certainly stopped acting. */
  clearAt: number
  serial: number
  readonly parties: Map<string, Party>
  readonly names: Map<string, Entry>
  /** The latest holders with `replicas` that have released their names, oldest first. */
  released: readonly Fence[]
  /** How many claims there are. */
  size: number
}

/** A map key for one incarnation of an actor. */
export function incarnationKey(actor: string, life: number): string {
  return `${actor}/${life}`
}
