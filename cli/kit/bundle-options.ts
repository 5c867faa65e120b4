import { existsSync } from 'node:fs'

/** Node's options for a program that has the same copy of the library: it loads the bundle, as this command did. */
export function bundleOptions(): string[] {
  // The command's files lie one folder below the bundle's.
  const bundled = new URL('../bundled.mjs', import.meta.url)
  return existsSync(bundled) ? ['--import', bundled.href] : []
}
