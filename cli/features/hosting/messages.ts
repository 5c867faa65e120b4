// The fields that hosting adds to the dashboard's JSON. The page uses this file, so it imports no Node code.
import type { ActorRow } from '../../kit/routes/messages.ts'

export interface HostingRow extends Partial<ActorRow> {
  /** A sentence for each module whose code at this root differs from an owner's. */
  readonly staleCode?: readonly string[] | undefined
}
