// The user's own Caddyfile, which imports the file of the sites. It is only read.
import { globSync } from 'node:fs'
import { dirname, matchesGlob, resolve } from 'node:path'

export const DEFAULT_CADDYFILE = '/etc/caddy/Caddyfile'

/** The argument of the `import` line that covers a file. @param folder that of the Caddyfile */
export function findImport(text: string, folder: string, file: string): string | undefined {
  const patterns = Array.from(text.matchAll(/^[ \t]*import[ \t]+(?:"(.+?)"|(\S+))/gm), (found) => found[1] ?? found[2]!)
  return patterns.find((pattern) => resolve(folder, pattern) === file || matchesGlob(file, resolve(folder, pattern)))
}

/** Makes Caddy read a file itself, with its own rights and variables. */
export function importLine(path: string): string {
  return `import ${JSON.stringify(path)}\n`
}

/**
 * The user's configuration as it would be if `file` held `sites`, so that Caddy can try them before they are written.
 * An `import` prefers a snippet to a file, so a snippet with the name of the pattern stands in for its files.
 */
export function withStandIn(caddyfile: string, pattern: string, file: string, sites: string): string {
  const files = new Set([file, ...globSync(resolve(dirname(caddyfile), pattern))].toSorted())
  const parts = Array.from(files, (path) => (path === file ? sites : importLine(path)))
  return `${JSON.stringify(`(${pattern})`)} {\n${parts.join('')}}\n${importLine(caddyfile)}`
}

/** The first argument of a global option. It does not follow imports. */
export function globalOption(text: string, name: 'admin' | 'http_port' | 'https_port'): string | undefined {
  return new RegExp(String.raw`^[ \t]*${name}[ \t]+(\S+)`, 'm').exec(text)?.[1]
}
