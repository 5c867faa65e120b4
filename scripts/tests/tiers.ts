// The tiers of tests. A file's suffix is its tier, and a file without one is `quick`.
import { globSync } from 'node:fs'
import { root } from '../run-command.ts'

/** In the order in which they run. */
export const TIERS = ['quick', 'process', 'cluster', 'release', 'ecosystem', 'search'] as const

export type Tier = (typeof TIERS)[number]

/** The tiers that must pass before a release. A search draws new seeds, so it may fail without a change. */
export const RELEASE_TIERS: readonly Tier[] = TIERS.filter((tier) => tier !== 'search')

/** The tiers from which CI chooses its files. */
export const CI_TIERS: readonly Tier[] = ['quick', 'process', 'cluster']

export function tierOf(file: string): Tier {
  return TIERS.find((tier) => file.endsWith(`.${tier}.test.ts`)) ?? 'quick'
}

/** The paths of all test files from the project's folder, with forward slashes. */
export function testFiles(): string[] {
  const files = globSync('{test,examples}/**/*.test.ts', { cwd: root, exclude: ['**/node_modules'] })
  return files.map((file) => file.replaceAll('\\', '/')).toSorted()
}
