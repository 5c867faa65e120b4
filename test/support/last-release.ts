// The last release, built from git. It is the only older build that shares a mesh with this one.
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { fixtureSource } from './fixture-source.ts'
import { cachedFolder, checkout, execute, npm } from './installed.ts'

export const LAST_RELEASE = { version: '0.8.0', commit: 'c13ff971' } as const

export type Release = typeof LAST_RELEASE.version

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

/** The folder of the release's sources and dependencies. Import its `index.ts`, or run its `cli/index.ts`. */
export async function lastReleaseBuild(): Promise<string> {
  const build = await sourcesOf(LAST_RELEASE.commit)
  await prepareBundle(build)
  return build
}

/** The folder of a commit's sources, with the dependencies of its lockfile. */
export async function sourcesOf(commit: string): Promise<string> {
  return await cachedFolder(commit, async (folder) => {
    const archive = join(folder, 'sources.tar')
    await execute('git', ['archive', '--output', archive, commit], checkout)
    await execute('tar', ['-xf', archive], folder)
    await rm(archive)
    await installWithoutTools(folder)
  })
}

/**
 * Builds the bundle of the release's children. Otherwise the first root to start a child would build it, and block long
 * enough to be declared dead. The bundle's key has the build's final path, so an empty folder marks this step as done.
 */
async function prepareBundle(build: string): Promise<void> {
  const script = "await (await import('./nursery/process/child-entry.ts')).prepareChildEntry()"
  await cachedFolder(`bundle of ${build} for ${process.version}`, async () => {
    await execute(process.execPath, ['--input-type=module', '--eval', script], build)
  })
}

/**
 * The path of a copy of a fixture that imports the release. The fixture may import only the entry files, Node's modules
 * and `siblings`, which are names of files beside it.
 */
export async function lastReleaseFixture(fixture: URL, siblings: readonly string[] = []): Promise<string> {
  const library = pathToFileURL(join(await lastReleaseBuild(), 'index.ts')).href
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
