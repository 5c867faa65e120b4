import type { ActorVitals, PatternStats } from '../../observe.ts'
import { FEATURE_VIEWS } from './features.ts'

/** An actor's pools, services and topics, without those that a feature uses internally. */
export function shownPatterns(vitals: ActorVitals | undefined): PatternStats[] {
  const isInternal = (pattern: PatternStats): boolean => FEATURE_VIEWS.some(({ ownsPattern }) => ownsPattern?.(pattern))
  return (vitals?.patterns ?? []).filter((pattern) => !isInternal(pattern))
}
