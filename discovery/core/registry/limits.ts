/** Bounds of the core's state and messages. */
export const coreLimits = {
  /** Actors that a registry holds; records beyond it are counted and ignored. @limit Internal */
  members: 120_000,
  /** Tombstones. Those of never-seen actors are evicted first, then the oldest. */
  tombstones: 65_536,
  /** The highest incarnation and revision that an accusation may name without a matching record. */
  inc: 2 ** 48,
  rev: 2 ** 20,
  /** Levels of parents between an actor and its root. */
  depth: 64,
  /** Facts queued for publishing. The oldest is dropped, and anti-entropy repairs the loss. */
  queue: 4_096,
  /** Approximate bytes in one message of facts. */
  pageBytes: 256 * 1024,
  /** Facts in one message. */
  pageFacts: 4_096,
  /** Concurrent pulls. */
  pulls: 2,
  /** Pages of one pull. */
  pullPages: 4_096,
  /** Approximate registry bytes sent per second to one neighbour, and to all neighbours. */
  neighbourBytes: 8 * 1024 * 1024,
  answerBytes: 32 * 1024 * 1024,
  /** Neighbours whose discovery stream is up at the same time. */
  links: 4_096,
  /** Seeds being dialled. */
  seeds: 64,
  /** Failed dials of a seed before it is given up. */
  seedTries: 5,
  /** Dead roots whose addresses are kept. */
  lost: 16_384,
  /** Dead roots whose ports refuse, and which are still dialled in turn. */
  refusing: 64,
  /** Dead roots that are dialled at a time. */
  lostDials: 3,
  /** Roots of the address book that are dialled at a time, while none of them is in the mesh. */
  rememberedDials: 16,
  /** A joining root stops dialling seeds at this many links. */
  joinLinks: 3,
  /** Neighbours asked for an indirect probe. */
  helpers: 3,
  /** Concurrent indirect probes for one neighbour, and for all neighbours. */
  indirectProbesEach: 4,
  indirectProbes: 64,
  /** Consecutive probes answered only indirectly before a connection is replaced. */
  unansweredProbes: 3,
  /** Ended children that a parent remembers. */
  exited: 4_096,
  /** Concurrent dials, excluding urgent ones. More would cause each other to time out. */
  dials: 3,
  /** Consecutive refused dials after which a root is declared dead. */
  refusals: 3,
  /** The oldest roots, which elect the arbiter in a mesh with the last release. */
  committee: 5,
  /** How far peers may raise the term within one lease. */
  termJump: 2 ** 20,
  /** Peers reported for having a different electorate. */
  foreignPeers: 64,
  /** Heartbeats whose send time an arbiter remembers. */
  heartbeats: 16,
  /** How often an actor supersedes another incarnation of its peer id before it reports a conflict. */
  reclaims: 8,
  /** Names that one actor holds or waits for. */
  claimsPerActor: 64,
  /** The same for the names in its sets, such as shards. The last release reads no renewal with more than 64 names. */
  setClaimsPerActor: 1_024,
  /** Maximum length of a claim's name, in characters. */
  claimName: 256,
  /** Claims per mesh, including waiting ones; also the number of actors with claims. */
  claims: 10_000,
  /** Claims that wait for one name. */
  claimLine: 1_000,
  /** The `replicas` of a singleton. */
  replicas: 100,
  /** Released holders with `replicas` that an arbiter remembers. The voters of others wait out their promises. */
  releases: 128,
  /** Return routes kept for forwarded claims. */
  claimRoutes: 10_000,
  /** Grants handed to a successor. With more, the successor starts with a grace period instead. */
  handedClaims: 2_500,
  /** The same for a successor of the last release. */
  handedClaimsOfLastRelease: 500,
  /** Claim renewals whose send time an actor remembers. */
  claimRounds: 16,
  /** Ages of facts are clamped to this many milliseconds. */
  age: 7 * 24 * 3_600_000,
} as const

/** The bounds that tests may lower. */
export type CoreLimits = { readonly [Name in keyof typeof coreLimits]: number }
