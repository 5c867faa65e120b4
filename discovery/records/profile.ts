/** The network type between a mesh's roots. It sets the probe, suspicion and lease timeouts. */
export type ProfileName = 'loopback' | 'lan' | 'wan'

/** Discovery's intervals and timeouts, in milliseconds. */
export interface Profile {
  readonly name: ProfileName
  /** How long changes are batched before they are published. */
  readonly batch: number
  /** Anti-entropy interval: digests are compared with a random neighbour. */
  readonly sync: number
  /** Interval between attempts at the first sync. */
  readonly joinRetry: number
  /** How long a root with seeds waits for its first sync before it continues alone. */
  readonly joinWait: number
  /** Probe interval per root, and the timeouts of direct and indirect probes. */
  readonly probe: { readonly interval: number; readonly timeout: number; readonly indirect: number }
  /** Suspicion timeout: `max` with one accuser, `min` with all confirmations. */
  readonly suspicion: { readonly min: number; readonly max: number }
  /** How long an unneeded link is kept. */
  readonly linger: number
  /** A disconnected root is redialled a few times in this period, and declared dead if it refuses every dial. */
  readonly grace: number
  readonly dialTimeout: number
  /** How long the higher peer id of a pair waits for the lower one to dial. */
  readonly dialFallback: number
  /** Bounds of the exponential backoff between failed dials. */
  readonly dialBackoff: { readonly min: number; readonly max: number }
  /** The arbiter's heartbeat interval. */
  readonly heartbeat: number
  /** The arbiter's lease, counted from sending a heartbeat that a majority acknowledged. */
  readonly lease: number
  /** The lease of claims, counted from sending a renewal that an arbiter answered. */
  readonly claimLease: number
  /** Interval between renewals of an actor's claims. */
  readonly claimRenew: number
  /** Head start of each earlier elector in an election. */
  readonly rankDelay: number
  /** How long a candidate waits for votes. */
  readonly ballot: number
  /** How long a tombstone is kept to stop an old record from reappearing. */
  readonly tombstoneTtl: number
  /** How long records below a dead parent are kept, in case it was wrongly declared dead. */
  readonly hiddenTtl: number
  /** Interval between redials of dead roots, which reconnect a healed partition. */
  readonly lostRetry: number
  /** How long the addresses of a dead root are kept. */
  readonly lostTtl: number
}

const minute = 60_000
const hour = 60 * minute

/**
 * The timing tables: `loopback` for one machine, `lan` for one site, `wan` for everything else.
 *
 * `beat`, `lease` and `rankDelay` follow the usual ratios of Raft (a lease outlives two lost beats); `grace`, `sync`
 * and `batch` those of hashicorp/memberlist's local, LAN and WAN configurations, scaled down for streams that see a
 * close at once.
 */
export const profiles: Readonly<Record<ProfileName, Profile>> = {
  loopback: {
    name: 'loopback',
    batch: 50,
    sync: 5_000,
    joinRetry: 500,
    joinWait: 2_000,
    probe: { interval: 500, timeout: 150, indirect: 150 },
    suspicion: { min: 1_500, max: 9_000 },
    linger: 10_000,
    grace: 100,
    dialTimeout: 1_000,
    dialFallback: 300,
    dialBackoff: { min: 250, max: 5_000 },
    heartbeat: 500,
    lease: 1_500,
    claimLease: 4_500,
    claimRenew: 1_000,
    rankDelay: 50,
    ballot: 300,
    tombstoneTtl: 10 * minute,
    hiddenTtl: minute,
    lostRetry: 5_000,
    lostTtl: 24 * hour,
  },
  lan: {
    name: 'lan',
    batch: 200,
    sync: 10_000,
    joinRetry: 1_000,
    joinWait: 5_000,
    probe: { interval: 1_000, timeout: 500, indirect: 500 },
    suspicion: { min: 3_000, max: 18_000 },
    linger: 20_000,
    grace: 250,
    dialTimeout: 3_000,
    dialFallback: 1_000,
    dialBackoff: { min: 500, max: 15_000 },
    heartbeat: 1_000,
    lease: 3_000,
    claimLease: 9_000,
    claimRenew: 2_000,
    rankDelay: 150,
    ballot: 900,
    tombstoneTtl: 30 * minute,
    hiddenTtl: 2 * minute,
    lostRetry: 10_000,
    lostTtl: 24 * hour,
  },
  wan: {
    name: 'wan',
    batch: 500,
    sync: 30_000,
    joinRetry: 3_000,
    joinWait: 15_000,
    probe: { interval: 4_000, timeout: 2_000, indirect: 2_000 },
    suspicion: { min: 8_000, max: 48_000 },
    linger: minute,
    grace: 2_000,
    dialTimeout: 10_000,
    dialFallback: 3_000,
    dialBackoff: { min: 1_000, max: 60_000 },
    heartbeat: 3_000,
    lease: 10_000,
    claimLease: 30_000,
    claimRenew: 6_000,
    rankDelay: 500,
    ballot: 3_000,
    tombstoneTtl: hour,
    hiddenTtl: 5 * minute,
    lostRetry: 30_000,
    lostTtl: 24 * hour,
  },
}

export const SHORTEST_PROFILE = profiles.loopback
export const LONGEST_PROFILE = profiles.wan

export function isProfileName(value: unknown): value is ProfileName {
  return typeof value === 'string' && Object.hasOwn(profiles, value)
}

/** The profile with the shorter leases; the first on a tie. */
export function shorterProfile(a: Profile, b: Profile): Profile {
  return b.lease < a.lease ? b : a
}

/** The profile with the longer leases; the first on a tie. */
export function longerProfile(a: Profile, b: Profile): Profile {
  return b.lease > a.lease ? b : a
}
