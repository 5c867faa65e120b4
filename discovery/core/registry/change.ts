import type { ActorRecord } from '../../records/record.ts'

/** Why an actor is gone: it shut down, was declared dead, lost an ancestor, or restarted with the same peer id. */
export type Gone = 'left' | 'dead' | 'subtree' | 'restarted'

/** A change in the set of visible actors. */
export type Change =
  | { readonly type: 'up'; readonly record: ActorRecord }
  | { readonly type: 'updated'; readonly record: ActorRecord; readonly previous: ActorRecord }
  | { readonly type: 'down'; readonly record: ActorRecord; readonly why: Gone }

/**
 * - `new`: merged.
 * - `same`: already known.
 * - `older`: superseded.
 * - `accused`: a record that a tombstone covers.
 * - `full`: the registry has no room.
 * - `incredible`: an accusation with an implausibly high version.
 */
type Outcome = 'new' | 'same' | 'older' | 'accused' | 'full' | 'incredible'

/** The result of merging one fact. */
export interface Merge {
  readonly outcome: Outcome
  readonly changes: readonly Change[]
}
