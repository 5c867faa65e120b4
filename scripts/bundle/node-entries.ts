/** The modules that the package exports to Node, without their extension. */
export const NODE_ENTRIES: readonly string[] = ['index', 'observe', 'admin', 'store', 'testing/index']
