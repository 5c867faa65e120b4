import type { StartMethod } from '../../../index.ts'
import type { Stall } from './stalls.ts'
import type { Talk } from './talk.ts'

/** A snapshot of a member's view. Times are milliseconds on the machine's monotonic clock. */
export interface Sight {
  readonly at: number
  readonly actors: readonly SeenActor[]
  readonly arbiter: { readonly id: string; readonly term: number } | null
  /** The names on its roll. Empty during a change, in which the old electors still have their say. */
  readonly electors: readonly string[]
  /** Why it has no arbiter. */
  readonly waits: string | null
  readonly digest: string
  /** Suspected peers, with the duration of each suspicion. */
  readonly suspects: readonly { readonly id: string; readonly ms: number }[]
  /** Diagnostic text for failure messages. */
  readonly condition: string
  /** Discovery streams that are up. */
  readonly neighbours: number
  readonly reigns: readonly ReignSpan[]
  /** Discovery traffic sent so far. */
  readonly talk: Talk
}

interface SeenActor {
  readonly id: string
  readonly name: string
}

/** A period in which a member held a valid arbiter lease. */
export interface ReignSpan {
  readonly term: number
  readonly from: number
  readonly until: number
}

/** An up or down event that a member received. */
export interface Heard {
  readonly type: 'up' | 'down'
  readonly id: string
  readonly at: number
}

/** A request from the test to a member. */
export type Question =
  | { readonly ask: 'sight' }
  /** Calls `findActor` and `getArbiter`. Either may find nothing. */
  | { readonly ask: 'consult'; readonly name: string }
  /** Looks up a name and calls that actor. */
  | { readonly ask: 'find'; readonly name: string }
  /** Makes a call that never returns, and reports the error that ends it. */
  | { readonly ask: 'call'; readonly name: string }
  | { readonly ask: 'wait'; readonly name: string; readonly ms: number }
  | { readonly ask: 'start'; readonly name: string; readonly startMethod: StartMethod; readonly on?: string }
  /** Creates an invitation, by default with the mesh's own addresses. */
  | { readonly ask: 'invite'; readonly addresses?: readonly string[] }
  /** Reports the kinds of its connections to another actor. */
  | { readonly ask: 'ways'; readonly to: string }
  /** Claims a name without waiting and keeps it. Reports `held`, or the name of the error. */
  | { readonly ask: 'claim'; readonly name: string }
  | { readonly ask: 'leave' }

/** The results of `findActor` and `getArbiter`, with their time. */
export interface Consulted {
  readonly at: number
  readonly actor: string | undefined
  readonly arbiter: string | undefined
}

export type Way = 'direct' | 'relayed'

/** Peer ids of the actor that was found and of the actor that answered. */
export interface Found {
  readonly id: string | undefined
  readonly answer: string | undefined
}

export interface Started {
  readonly id: string
  readonly pid: number
  readonly at: number
}

/** A message from a member to the test. */
export type Said =
  | {
      readonly type: 'ready'
      readonly id: string
      readonly addresses: readonly string[]
      /** Peer ids of the actors in its plan. */
      readonly actors: readonly string[]
    }
  | { readonly type: 'heard'; readonly heard: Heard }
  | { readonly type: 'answer'; readonly to: number; readonly value: unknown; readonly stalls: readonly Stall[] }
  | { readonly type: 'failure'; readonly to: number; readonly error: string }

/** How a member is started, as JSON in its one argument. */
export interface MemberPlan {
  readonly name: string
  readonly mesh: string
  readonly actors: readonly string[]
  readonly startMethod: StartMethod
  /** Whether it starts actors for others. */
  readonly allowSpawn: boolean
  readonly profile: 'loopback' | 'lan' | 'wan'
  readonly identity: 'fresh' | 'kept'
  readonly listen: readonly string[] | undefined
  readonly join: readonly string[]
  /** Names of the declared electors; undefined for an elastic mesh. */
  readonly quorum: readonly string[] | undefined
  /** Further options for `run`. */
  readonly also: Readonly<Record<string, unknown>>
  /** Where an elector keeps its votes. */
  readonly stateDir: string
}
