/** Counters for whoever looks at a core. */
export interface Counters {
  refutations: number
  verdicts: number
  /** Own verdicts that their owners refuted: they were wrong. */
  falseVerdicts: number
  /** Own suspicions, and how many of them their owners refuted. */
  suspicions: number
  falseSuspicions: number
  /** Own probes that were sent, answered directly or over others, and missed. */
  probes: number
  acks: number
  missed: number
  /** Times at which this process noticed that it had been stopped or too busy. */
  lags: number
  /** How often this actor took back that most of its mesh is dead. */
  returns: number
  syncs: number
  /** Exchanges that were begun because registries differed. */
  pulls: number
  /** Questions that were put off, because enough was answered lately. */
  busy: number
  /** Accusations of lives that cannot be. */
  incredible: number
  /** Records and ends that were left out: something later was known here. */
  outdated: number
  dropped: number
  elections: number
  /** Terms too far above the own one to be believed. */
  absurdTerms: number
  /** Votes, acknowledgements and candidacies of actors that are no electors, or of another electorate. */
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
