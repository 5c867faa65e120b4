const OWN_CACHE = /(?:^|\/)node_modules\/\.cache\/greenroom(?:\/|$)/

/** Whether a path is in greenroom's compile cache, which changes at each run and holds the source of unshipped files. */
export function isOwnCache(path: string): boolean {
  return OWN_CACHE.test(path.replaceAll('\\', '/'))
}
