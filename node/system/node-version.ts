// This file must load on Node versions that greenroom does not support.

/** Says which Node is needed, or returns undefined if this one is supported. `engines` in package.json agrees. */
export function unsupportedNode(version: string = process.versions.node): string | undefined {
  // Both claim a version of Node, but lack parts of its module loader, threads and sockets.
  const other = 'bun' in process.versions ? 'Bun' : 'deno' in process.versions ? 'Deno' : undefined
  if (other !== undefined)
    return `greenroom needs Node, but this is ${other}: start the program with node. Only 'greenroom/web' works under ${other}.`
  const [major = 0, minor = 0] = version.split('.').map(Number)
  // These releases added `import.meta.main`. Without it, a program silently does nothing.
  if (major > 24 || (major === 24 && minor >= 2) || (major === 22 && minor >= 18)) return undefined
  return `greenroom needs Node 22.18+ or 24.2+, but this is Node ${version}.`
}
