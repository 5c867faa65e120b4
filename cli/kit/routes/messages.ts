// The JSON between the dashboard's server and its page. The page is compiled apart, so this file imports no Node code.
// Features add fields to `Update`, `ActorRow` and `Reading`, and declare them in their own `messages.ts`.
import type { PatternStats } from '../../../telemetry/pattern-stats.ts'

/** Milliseconds between two lines of an idle live stream. A page reconnects after four are missing. @limit Internal */
export const PAGE_HEARTBEAT_MS = 5_000
/** Actors in view on one page that the dashboard polls before the others. @limit Internal */
export const MAX_VISIBLE_ACTORS = 256
/** Log lines shown, or queued, per page. @limit Internal */
export const MAX_PAGE_LOG_LINES = 1_000

export interface Ref {
  readonly name: string
  readonly id: string
}

export type Tone = 'good' | 'warn' | 'bad' | 'dim' | 'arbiter'

export interface ActorRow extends Ref {
  readonly parent: string | null
  readonly root: string
  /** The id of its host, if it is the root of a deployed folder's instance. */
  readonly deployedOn?: string | undefined
  readonly startedAt: number
  readonly tags: readonly string[]
  readonly groups: readonly string[]
  readonly modules: readonly string[]
  readonly health: string
  readonly tone: Tone
  /** Why the last poll failed. */
  readonly silent?: string | undefined
  readonly reading?: Reading | undefined
}

/** The last poll of an actor. Rates are per second, and need two polls. */
export interface Reading {
  readonly at: number
  readonly machine: string
  readonly isThread: boolean
  readonly cpu: number
  readonly rss: number
  readonly heap: number
  readonly served: number | undefined
  readonly made: number | undefined
  readonly failed: number | undefined
  readonly p50Ms: number | undefined
  readonly p99Ms: number | undefined
  readonly patterns: readonly PatternRow[]
}

export type PatternRow = PatternStats & { readonly rate: number | undefined }

/** Calls and bytes per second between two trees, in both directions. `from` sends more bytes than `to`. */
export interface TreeLink {
  readonly from: string
  readonly to: string
  readonly calls: number
  readonly bytes: number
}

/** The standing connections between roots, and the changes that have crossed them in the last seconds. */
export interface Gossip {
  readonly connections: readonly (readonly [string, string])[]
  /** Newest first. */
  readonly hops: readonly Hop[]
}

/** A change that one root has first heard from another. */
export interface Hop {
  readonly id: string
  readonly from: string
  readonly to: string
  readonly change: 'up' | 'updated' | 'down' | 'suspected'
  readonly actor: Ref
  /** The hops that the change had made before it reached `from`. */
  readonly hopsBefore: number
}

export interface ActorDetail {
  readonly id: string
  readonly logLevel: string
  readonly facts: readonly (readonly [label: string, value: string])[]
  readonly functions: readonly {
    readonly id: string
    readonly kind: string
    readonly started: number
    readonly failed: number
    readonly inFlight: number
    readonly p50Ms: number | undefined
    readonly p99Ms: number | undefined
  }[]
  /** The newest first. */
  readonly errors: readonly {
    readonly functionId: string
    readonly text: string
    readonly count: number
    readonly at: number
    readonly caller: Ref
  }[]
  /** Why `errors` is empty although calls have failed. */
  readonly errorsMissing: string | undefined
  readonly streams: readonly {
    readonly functionId: string
    readonly peer: Ref
    readonly role: string
    readonly sent: number
    readonly received: number
    readonly credit: { readonly items: number; readonly bytes: number }
    readonly queued: number
  }[]
  readonly connections: readonly {
    readonly peer: Ref
    readonly address: string
    readonly relayed: boolean
    readonly relay?: Ref
  }[]
  /** Streams and connections that the actor did not list. */
  readonly leftOut: number
}

/** A log line. The level `gap` marks missing lines. */
export interface LogRow {
  readonly at: number
  readonly level: string
  readonly text: string
}

/** A live event or a history entry. */
export interface TimelineRow {
  /** Ids sort in time order. */
  readonly id: string
  readonly at: number
  readonly type: string
  readonly tone: Tone
  /** A sentence, with the actors in it apart so that they can be links. */
  readonly parts: readonly (string | Ref)[]
  /** The id or name of the actor whose end this row is about. */
  readonly ended?: string | undefined
  readonly elected?: (Ref & { readonly term: number }) | undefined
}

export type MeshStatus =
  | { readonly state: 'connecting' | 'live' }
  | { readonly state: 'unreachable'; readonly why: string }

/** One line of `GET /live`. A missing field has not changed. */
export interface Update {
  now: number
  hello?: { readonly page: string; readonly mesh: string; readonly mayAct: boolean }
  status?: MeshStatus
  arbiter?: (Ref & { readonly term: number }) | null
  /** While there is no arbiter: which electors are missing, and what to do. */
  waits?: string | null
  /** With `reset`, `set` lists every actor. */
  actors?: { readonly reset: boolean; readonly set: readonly ActorRow[]; readonly remove: readonly string[] }
  links?: readonly TreeLink[]
  /** Null unless the page's focus asks for it. */
  gossip?: Gossip | null
  /** The latest events, newest first. */
  events?: readonly TimelineRow[]
  detail?: ActorDetail | null
  log?: { readonly actor: string; readonly reset: boolean; readonly lines: readonly LogRow[] }
}

/** The body of `POST /focus`: what a page shows, which is polled first. */
export interface Focus {
  readonly page: string
  readonly actor?: string | undefined
  readonly visible: readonly string[]
  /** Whether the page draws gossip. */
  readonly gossip?: boolean | undefined
}

export const ACTS = ['cancel', 'drain', 'kill', 'level'] as const

/** The body of `POST /act`. */
export interface ActRequest {
  readonly act: (typeof ACTS)[number]
  readonly actor: string
  readonly reason?: string | undefined
  readonly level?: string | undefined
}

/** The body of `POST /history`. */
export interface TimelineQuery {
  /** How far to look back, in milliseconds; default no limit. */
  readonly spanMs?: number | undefined
  /** Lists only rows with a lower id. */
  readonly before?: string | undefined
  readonly actor?: string | undefined
  readonly text?: string | undefined
  readonly only?: 'failures' | 'elections' | 'acts' | undefined
  /** Reads the live events, even if there is a history. */
  readonly live?: boolean | undefined
}

export interface Timeline {
  readonly live: boolean
  readonly from: number
  readonly to: number
  /** Newest first. */
  readonly rows: readonly TimelineRow[]
  /** Matching rows on either side of `rows`. */
  readonly older: number
  readonly newer: number
  /** Counts of matching rows in equal steps of time. `last` is the id of a step's last row. */
  readonly bars: readonly { all: number; bad: number; last: string }[]
  readonly terms: readonly (Ref & { readonly term: number; readonly at: number })[]
  readonly gaps: readonly string[]
}

/** The answer of `POST /why`. */
export interface Why {
  readonly actor: Ref
  readonly parent?: Ref | undefined
  /** An `unknown` actor has existed, but has no recorded end. Nothing at all is known of an `absent` one. */
  readonly state: 'ended' | 'running' | 'unknown' | 'absent'
  /** From the end back to its first cause. */
  readonly chain: readonly TimelineRow[]
  readonly complete: boolean
  readonly gaps: readonly string[]
}
