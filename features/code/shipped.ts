/** Where an actor's shipped code lies. Its local descendants inherit this. */
export interface Shipped {
  /** The id of the version. */
  readonly version: string
  /** The folder of the store. */
  readonly store: string
  /** The project folder on the machine that it came from, as a file URL that ends in a slash. Stacks show it. */
  readonly project: string
}
