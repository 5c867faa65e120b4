/** The addresses of a root that was declared dead. */
export interface Lost {
  readonly addrs: readonly string[]
  readonly until: number
  refusals: number
  /** The link that there still was then, which carries nothing and is given up soon: it is no sign of life. */
  readonly link: object | undefined
}

/** Lost roots that are dialled, chosen at random, to see whether the mesh is there again. */
export interface Sample {
  /** Those of which it is not known yet. */
  readonly open: Set<string>
  /** How many more of the others were reached than not. */
  balance: number
}
