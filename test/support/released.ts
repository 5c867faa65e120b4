import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { fixtureSource } from './fixture-source.ts'
import { cachedFolder, checkout, execute, npm } from './installed.ts'

/** The commit of each release. Every later build shares a mesh with it and opens its files. */
export const RELEASES = {
  '0.1.0': 'ef31394',
  '0.2.0': '88d4574',
  '0.3.0': '220ada92',
  '0.4.0': '4f4197bb',
  '0.5.0': 'e70fdcbb',
  '0.6.0': 'df818907',
  '0.7.0': '8195cab5',
} as const

/** Development packages that a release needs neither to run nor to build. They are most of a full install. */
const UNUSED_TOOLS = [
  '@arethetypeswrong/cli',
  '@xterm/headless',
  'fast-check',
  'fastify',
  'knip',
  'node',
  'oxfmt',
  'oxlint',
  'oxlint-tsgolint',
  'playwright-core',
  'publint',
  'vitest',
]

export type Release = keyof typeof RELEASES

/** Oldest first. */
export const ALL_RELEASES = Object.keys(RELEASES) as Release[]

/** The releases that lack a feature which came with `first`. */
export function releasesBefore(first: Release): Release[] {
  return ALL_RELEASES.slice(0, ALL_RELEASES.indexOf(first))
}

/** The releases that have a feature which came with `first`. */
export function releasesSince(first: Release): Release[] {
  return ALL_RELEASES.slice(ALL_RELEASES.indexOf(first))
}

/** The first and the last of these releases. A test of a mixed mesh plays only those, because each start is costly. */
export function oldestAndNewest(releases: readonly Release[]): Release[] {
  return releases.filter((_, index) => index === 0 || index === releases.length - 1)
}

/** The folder of a release's sources and dependencies. Import its `index.ts`, or run its `cli/index.ts`. */
export async function releasedBuild(release: Release = '0.1.0'): Promise<string> {
  const commit = RELEASES[release]
  const build = await cachedFolder(commit, async (folder) => {
    const archive = join(folder, 'sources.tar')
    await execute('git', ['archive', '--output', archive, commit], checkout)
    await execute('tar', ['-xf', archive], folder)
    await rm(archive)
    await installWithoutTools(folder)
  })
  await prepareBundle(build, release)
  return build
}

/**
 * Builds the bundle of a release's children. Otherwise the first root to start a child would build it, and block long
 * enough to be declared dead. The bundle's key has the build's final path, so an empty folder marks this step as done.
 */
async function prepareBundle(build: string, release: Release): Promise<void> {
  const entry = release === '0.1.0' ? './nursery/child-entry.ts' : './nursery/process/child-entry.ts'
  const script = `await (await import('${entry}')).prepareChildEntry()`
  await cachedFolder(`bundle of ${build} for ${process.version}`, async () => {
    await execute(process.execPath, ['--input-type=module', '--eval', script], build)
  })
}

/**
 * The path of a copy of a fixture that imports a release. The fixture may import only `index.ts`, Node's modules and
 * `siblings`, which are names of files beside it.
 */
export async function releasedFixture(
  fixture: URL,
  release: Release,
  siblings: readonly string[] = [],
): Promise<string> {
  const library = pathToFileURL(join(await releasedBuild(release), 'index.ts')).href
  const files = new Map(siblings.map((name) => [name, fixtureSource(new URL(name, fixture), library)]))
  files.set('fixture.mts', fixtureSource(fixture, library))
  const folder = await cachedFolder([...files.values()].join(''), async (draft) => {
    for (const [name, source] of files) await writeFile(join(draft, name), source)
  })
  return join(folder, 'fixture.mts')
}

/** Installs the versions of the release's own lockfile. */
async function installWithoutTools(folder: string): Promise<void> {
  const file = join(folder, 'package.json')
  const original = await readFile(file, 'utf8')
  const manifest = JSON.parse(original) as { devDependencies: Record<string, string> }
  for (const tool of UNUSED_TOOLS) delete manifest.devDependencies[tool]
  await writeFile(file, JSON.stringify(manifest))
  await npm(['ci', '--ignore-scripts'], folder)
  await writeFile(file, original)
}
