// The fields that live state adds to the dashboard's JSON. The page uses this file, so it imports no Node code.
import type { ActorRow } from '../../kit/routes/messages.ts'

export interface LiveRow extends Partial<ActorRow> {
  /** The figures of each of the actor's sharded kinds, presences and maps, with a label that names it. */
  readonly live?: readonly (readonly [label: string, figures: string])[]
}
