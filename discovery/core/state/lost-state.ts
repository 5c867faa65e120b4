/** The addresses of a root that was declared dead. */
export interface Lost {
  readonly addrs: readonly string[]
  readonly until: number
  refusals: number
  /** The link that existed at that time. It is about to be dropped and does not show that the root is alive. */
  readonly link: object | undefined
}

/** A random sample of lost roots, dialled to find out whether the mesh is reachable again. */
export interface Sample {
  /** Dials without a result yet. */
  readonly open: Set<string>
  /** Successful dials minus failed dials. */
  balance: number
}
