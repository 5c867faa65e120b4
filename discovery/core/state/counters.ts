/** Diagnostic counters, reported in snapshots. */
export function newCounters() {
  return {
    refutations: 0,
    verdicts: 0,
    /** This actor's death declarations that were refuted. */
    falseVerdicts: 0,
    /** Suspicions that this actor raised, and how many were refuted. */
    suspicions: 0,
    falseSuspicions: 0,
    /** Probes sent, answered (directly or indirectly) and missed. */
    probes: 0,
    acks: 0,
    missed: 0,
    /** How often this process found that it had been paused or blocked. */
    lags: 0,
    /** How often this actor returned from isolation and revived the roots that it had declared dead. */
    returns: 0,
    syncs: 0,
    /** Exchanges that were begun because registries differed. */
    pulls: 0,
    /** Pull requests that were deferred. */
    busy: 0,
    /** Accusations with implausible versions. */
    incredible: 0,
    /** Facts ignored because a newer one was known. */
    outdated: 0,
    dropped: 0,
    elections: 0,
    /** Terms rejected as implausibly high. */
    absurdTerms: 0,
    /** Election messages from non-electors or from another electorate. */
    foreignVotes: 0,
  }
}
