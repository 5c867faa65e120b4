/** What an owner adds to the spawn order of an actor that runs shipped code. */
export interface ShippedOrder {
  /** The id of the version. */
  readonly version: string
  /** The project folder on the machine that it came from, as a file URL that ends in a slash. Stacks show it. */
  readonly project: string
  /** The sender's versions of greenroom and Node, for errors. */
  readonly sentWith?: string | undefined
}

/** Where an actor's shipped code lies. Its local descendants inherit this. */
export interface Shipped extends ShippedOrder {
  /** The folder of the store. */
  readonly store: string
  /** The top of the working copy that a deployment runs from. Other actors run from the store's trees. */
  readonly copy?: string | undefined
}

const MODULE_NAME = /^code:([0-9a-f]{64})\/(.+)$/s

/** Names a file of a tree in a spawn order. */
export function shippedName(tree: string, path: string): string {
  return `code:${tree}/${path}`
}

export function parseShippedName(name: string): { readonly tree: string; readonly path: string } | undefined {
  const [, tree, path] = MODULE_NAME.exec(name) ?? []
  return tree === undefined ? undefined : { tree, path: path! }
}
