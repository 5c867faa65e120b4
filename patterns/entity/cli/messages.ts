// The fields that entities add to the dashboard's JSON. The page uses this file, so it imports no Node code.
import type { Reading } from '../../../cli/dashboard/messages.ts'
import type { EntityStats } from '../../../telemetry/entity-stats.ts'

export interface EntityReading extends Partial<Reading> {
  /** The kinds of entities that the actor serves, and those that it has called. Absent if there are none. */
  readonly entities?: readonly EntityRow[] | undefined
  readonly calledKinds?: readonly string[] | undefined
}

export interface EntityRow extends EntityStats {
  /** Per second. `calls` are all finished ones, including those that failed. Undefined until the second poll. */
  readonly rates: Readonly<Record<'calls' | 'failed' | 'repeated' | 'timersFired', number>> | undefined
}
