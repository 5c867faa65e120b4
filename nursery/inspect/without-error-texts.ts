import type { ActorVitals } from '../events/actor-vitals.ts'

const NEEDS_LOGS = "reading its error needs the right 'logs'"

/** The vitals for a peer that lacks the right `logs`. A timer's error may quote the entity's state. */
export function withoutErrorTexts(vitals: ActorVitals): ActorVitals {
  if (vitals.entities === undefined) return vitals
  const entities = vitals.entities.map((stats) => ({
    ...stats,
    failures: stats.failures.map((failure) => ({ ...failure, error: NEEDS_LOGS })),
    ...(stats.runs && {
      runs: { ...stats.runs, problems: stats.runs.problems.map(({ key }) => ({ key, error: NEEDS_LOGS })) },
    }),
  }))
  return { ...vitals, entities }
}
