/** Releases before 0.7.0 write into their package. */
const OWN_CACHE = /(?:^|\/)(?:node_modules\/\.cache\/greenroom|greenroom\/dist\/boot\/compile-cache)(?:\/|$)/

/** Whether a path is in greenroom's compile cache, which changes at each run and holds the source of unshipped files. */
export function isOwnCache(path: string): boolean {
  return OWN_CACHE.test(path.replaceAll('\\', '/'))
}
