import { expect, test } from 'vitest'
import lockfile from '../../package-lock.json' with { type: 'json' }

interface Entry {
  readonly dev?: boolean
  readonly devOptional?: boolean
  readonly os?: readonly string[]
  readonly hasInstallScript?: boolean
}

/** What an install brings. The lockfile does not say whether only development needs a binary for one platform. */
const installed = Object.entries<Entry>(lockfile.packages as Record<string, Entry>).filter(
  ([, { dev, devOptional, os }]) => dev !== true && devOptional !== true && os === undefined,
)

test('an install has at most 122 packages, greenroom included', () => {
  expect(installed.map(([path]) => path)).toContain('node_modules/libp2p')
  expect(installed.length).toBeLessThanOrEqual(122)
})

test('no dependency runs an install script', () => {
  expect(installed.filter(([path, { hasInstallScript }]) => path !== '' && hasInstallScript === true)).toEqual([])
})

// The shipped script links optional imports as it finds them here, and is not used where an install differs.
test('no development package takes the top-level place of one that users install', () => {
  const packages = lockfile.packages as Record<string, Entry>
  const topLevelOf = (path: string) => packages[path.slice(path.lastIndexOf('node_modules/'))]
  expect(installed.map(([path]) => path).filter((path) => topLevelOf(path)?.dev === true)).toEqual([])
})
