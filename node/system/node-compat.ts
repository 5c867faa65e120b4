// Work-arounds for the oldest Node releases that greenroom supports.
import { existsSync, realpathSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

/** CPU time of this thread. Node 22.18 can only report that of the whole process. */
export function threadCpuUsage(): NodeJS.CpuUsage {
  return process.threadCpuUsage?.() ?? process.cpuUsage()
}

/** Node 24.2 leaves `import.meta.main` false in a TypeScript entry file, so the program would silently do nothing. */
export function correctMainFlag(meta: { readonly url: string; main?: boolean }): void {
  if (!process.versions.node.startsWith('24.2.') || meta.main !== false) return
  const entry = process.argv[1] ?? ''
  if (existsSync(entry) && pathToFileURL(realpathSync(entry)).href === meta.url) meta.main = true
}
