// This file must load on Node versions that greenroom does not support.

/** The major version that `engines` in package.json asks for. */
const OLDEST_NODE = 26

/** Says which Node is needed, or returns undefined if this one can run greenroom. */
export function unsupportedNode(): string | undefined {
  const version = process.versions.node
  // Both claim a version of Node, but lack parts of its module loader, threads and sockets.
  const other = 'bun' in process.versions ? 'Bun' : 'deno' in process.versions ? 'Deno' : undefined
  if (other !== undefined)
    return `greenroom needs Node, but this is ${other}: start the program with node. Only 'greenroom/web' works under ${other}.`
  if (Number.parseInt(version, 10) >= OLDEST_NODE) return undefined
  return `greenroom needs Node ${OLDEST_NODE} or later, but this is Node ${version}.`
}
