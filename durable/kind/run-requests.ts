// The messages that start and stop a run. Entities send them too, so they are declared below workflow/.

/** The fields of a `Cancelled`. */
export interface Cancel {
  readonly by: string
  readonly why: string
}

export interface Parent {
  readonly workflow: string
  readonly key: string
  /** The parent's random id. */
  readonly id: string
  readonly nursery: string
  readonly child: string
  /** Set if the parent was retried. */
  readonly generation?: number
  /** The parent's `isStrict`, which the child inherits. */
  readonly isStrict?: boolean | undefined
}

/** A start's place among its caller's starts, as it is sent and stored. start-order.ts packs and unpacks it, and has the rules. */
export type StartOrder = readonly [at: number, previous?: number | undefined]

/** What a run inherits from whoever starts it. */
export interface Origin {
  readonly user?: string | undefined
  readonly trace?: string | undefined
  readonly parent?: Parent
  readonly order?: StartOrder | undefined
}

/** The options of a start that its replica applies. */
export interface StartMode {
  readonly delayMs: number
  readonly replace: boolean
}

/** The key under which a run's handle has its {@link StartMode}. It is undefined for a plain start. */
export const START_MODE: unique symbol = Symbol('start mode')

/** The key under which a run's handle says whether it has an application's transaction. */
export const HAS_TRANSACTION: unique symbol = Symbol('has a transaction')

/** What an application's transaction asks of a run. It is stored, so it is a format. */
export type SqlRequest = { readonly origin?: Origin } & (
  | { readonly type: 'start'; readonly args: readonly unknown[]; readonly mode?: StartMode | undefined }
  | { readonly type: 'signal'; readonly name: string; readonly value: unknown }
  | { readonly type: 'cancel' }
)

/** After a cancel a run cleans up. After a kill none of its code runs. */
export type StopMode = 'cancel' | 'kill'

export interface RunRequests {
  /** From a parent or an entity: starts the run. */
  $begin: (args: readonly unknown[], origin: Origin) => void
  /** Like `$begin`, with options. */
  $beginWith: (args: readonly unknown[], origin: Origin, mode: StartMode) => void
  /** From a parent, an entity or an operator: cancels or kills the run. An entity adds the time of its request. */
  $stop: (how: StopMode, reason: Cancel, parent?: Parent, atMicros?: number) => void
}
