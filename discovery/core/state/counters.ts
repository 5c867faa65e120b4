/** Diagnostic counters, reported in snapshots. */
export interface Counters {
  refutations: number
  verdicts: number
  /** This actor's death declarations that were refuted. */
  falseVerdicts: number
  /** Suspicions that this actor raised, and how many were refuted. */
  suspicions: number
  falseSuspicions: number
  /** Probes sent, answered (directly or indirectly) and missed. */
  probes: number
  acks: number
  missed: number
  /** How often this process found that it had been paused or blocked. */
  lags: number
  /** How often this actor returned from isolation and revived the roots that it had declared dead. */
  returns: number
  syncs: number
  /** Exchanges that were begun because registries differed. */
  pulls: number
  /** Pull requests that were deferred. */
  busy: number
  /** Accusations with implausible versions. */
  incredible: number
  /** Facts ignored because a newer one was known. */
  outdated: number
  dropped: number
  elections: number
  /** Terms rejected as implausibly high. */
  absurdTerms: number
  /** Election messages from non-electors or from another electorate. */
  foreignVotes: number
}

export function newCounters(): Counters {
  return {
    refutations: 0,
    verdicts: 0,
    falseVerdicts: 0,
    suspicions: 0,
    falseSuspicions: 0,
    probes: 0,
    acks: 0,
    missed: 0,
    lags: 0,
    returns: 0,
    syncs: 0,
    pulls: 0,
    busy: 0,
    incredible: 0,
    outdated: 0,
    dropped: 0,
    elections: 0,
    absurdTerms: 0,
    foreignVotes: 0,
  }
}
