import { Rings } from './rings.ts'
import type { Generation } from '../registry/version.ts'

/** An unrefuted suspicion of a root. */
export interface Suspicion extends Generation {
  readonly peerId: string
  /** Peer ids. */
  readonly accusers: Set<string>
  /** When the suspicion began here. */
  since: number
  /** The time of the last `received` input for the suspect. */
  receivedAt: number
  /** Whether this actor is an accuser. */
  readonly own: boolean
  /** Whether it comes from a late death notice, and so needs no confirmations. */
  readonly verdict: boolean
  /** The local health multiplier of the timeout. */
  readonly multiplier: number
  /** Random extra delay, so that one root's death notice makes the others' unnecessary. */
  readonly jitter: number
  /** When it is declared dead. */
  deadline: number
}

/** A probe that waits for its answer. */
export interface PendingProbe {
  readonly target: string
  readonly sentAt: number
  /**
   * `direct` and `indirect` are SWIM's phases. In `late` the outcome is decided, and an ack only affects local health.
   */
  phase: 'direct' | 'indirect' | 'late'
  dueAt: number
  /** Neighbours that were asked and have not answered. */
  readonly helpers: Set<string>
  /** How many were asked. */
  asked: number
  /** Whether one of them has reached the target. */
  isHelped?: boolean
}

/** An indirect probe on behalf of a neighbour. */
interface IndirectProbe {
  readonly from: string
  /** The sequence number of the neighbour's request. */
  readonly seq: number
  readonly target: string
  readonly until: number
  sent: boolean
  done: boolean
}

/** Lifeguard's local health. */
class LocalHealth {
  /** 0 when healthy. Timeouts are multiplied by `1 + score`. */
  score = 0
  /** The fraction of recent probes that got a direct answer, however late. A probe that only a helper answered is not counted. */
  answerRate = 1
  /** Few probes are answered, so accusations against this actor may be right. */
  cutOff = false
  /** When it was last cut off, and how often recently. */
  cutOffAt = -Infinity
  episodes = 0
  /** When any message last arrived from another root. */
  heardAt = -Infinity
  /** Since when enough probes have been answered. */
  healthySince: number | undefined
  /** An accusation to refute once this actor is no longer cut off. */
  accused: (Generation & { readonly by: string }) | undefined
  /** Pauses of this process are accounted for up to this time. */
  lagSeenAt = -Infinity
}

/** The signs that the whole mesh is overloaded. */
class Overload {
  /** By root, the oldest first: when it was last seen to be slow. */
  readonly slowAt = new Map<string, number>()
  /** The mesh counts as overloaded until this time. */
  until = -Infinity
  /** When an answer to a probe last came with a noticeable delay. */
  delayedAt = -Infinity
}

/** The failure detector's state. */
export class Liveness {
  readonly rings = new Rings()
  /** By the suspect's peer id. */
  readonly suspicions = new Map<string, Suspicion>()
  /** Roots with a late death notice, to be verified by a dial. */
  readonly toVerify = new Set<string>()
  /** By root: the incarnation that this root has declared dead for refusing dials. */
  readonly refusedBy = new Map<string, number>()
  /** Actors that a debugger has paused. They are neither probed nor suspected for their silence. */
  paused: ReadonlySet<string> = new Set()
  /** By root: the last gossiped accusation that came from the other side of a partition. */
  readonly notified = new Map<string, { readonly rev: number; readonly at: number }>()
  /** By sequence number. */
  readonly probes = new Map<number, PendingProbe>()
  /** By this actor's sequence number. */
  readonly indirectProbes = new Map<number, IndirectProbe>()
  readonly health = new LocalHealth()
  readonly overload = new Overload()
  /** The last sequence number. */
  seq = 0
  /** The helper of the last indirect probe that succeeded. It is asked again, because it may be the only route. */
  lastHelper: string | undefined
  /** Round-robin index of the next probe target. */
  round = 0
  nextProbeAt = Infinity
  /** When the rings' reach was last increased. */
  widenedAt = -Infinity
}

/** The addresses of a root that was declared dead. */
export interface Lost {
  /** Undefined for a seed that never answered. */
  readonly was: { readonly name: string; readonly inc: number } | undefined
  readonly addrs: readonly string[]
  readonly until: number
  refusals: number
  /** The link that existed at that time. It is about to be dropped and does not show that the root is alive. */
  readonly link: object | undefined
}

/** A random sample of lost roots, dialled to find out whether the mesh is reachable again. */
export interface Sample {
  /** Dials without a result yet. */
  readonly open: Set<string>
  /** Successful dials minus failed dials. */
  balance: number
}
