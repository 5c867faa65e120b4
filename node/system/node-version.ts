// This file must load on Node versions that greenroom does not support.

/** Says which Node is needed, or returns undefined if this one can run greenroom. */
export function unsupportedNode(version: string = process.versions.node): string | undefined {
  // Both claim a version of Node, but lack parts of its module loader, threads and sockets.
  const other = 'bun' in process.versions ? 'Bun' : 'deno' in process.versions ? 'Deno' : undefined
  if (other !== undefined)
    return `greenroom needs Node, but this is ${other}: start the program with node. Only 'greenroom/web' works under ${other}.`
  const [major = 0, minor = 0] = version.split('.').map(Number)
  // `engines` asks for 26, but earlier releases ran on these, and their programs must keep working.
  // Older versions lack `import.meta.main`, so a program would silently do nothing.
  if (major > 24 || (major === 24 && minor >= 2) || (major === 22 && minor >= 18)) return undefined
  return `greenroom needs Node 26 or later, but this is Node ${version}.`
}
