// What is known of the folders that builds write.
import { basename, dirname, join, sep } from 'node:path'
import { isFile } from '../resolver.ts'

const USUAL_NAMES = new Set(['dist', 'build', 'out', '.output', '.next'])
const UNUSED_BY_NEXT_START = new Set(['cache', 'dev', 'standalone', 'diagnostics', 'trace', 'trace-build'])

/** The folder that a command serves without naming it. Next.js has {@link isNextBuild}. */
export const SERVED_FOLDERS: ReadonlyMap<string, string> = new Map([
  ['vite', 'dist'],
  ['astro', 'dist'],
  ['strapi', 'dist'],
  ['nuxt', '.output'],
  ['nuxi', '.output'],
  ['vinxi', '.output'],
])

export function hasBuildName(folder: string): boolean {
  return USUAL_NAMES.has(basename(folder))
}

/** The option `distDir` can give it any name. */
export function isNextBuild(folder: string): boolean {
  return basename(folder) === '.next' || isFile(join(folder, 'required-server-files.json'))
}

export function isUnusedByNext(path: string): boolean {
  return UNUSED_BY_NEXT_START.has(basename(path)) && isNextBuild(dirname(path))
}

/** Such a folder has its own copy of the build, and of the packages. */
export function isStandalone(folder: string): boolean {
  return basename(folder) === 'standalone' && isNextBuild(dirname(folder))
}

/** Whether a file is in output that holds or links all that it imports. */
export function isSelfContained(file: string): boolean {
  return file.split(sep).some((name) => name === '.next' || name === '.output' || name === 'node_modules')
}
