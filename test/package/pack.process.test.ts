import { existsSync, readFileSync } from 'node:fs'
import { appendFile, cp, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { DoctorReport } from '../../cli/commands/doctor.ts'
import type { Header } from '../../startup/bundle/installed-packages.ts'
import { links, resolves } from '../docs/page-links.ts'
import { readProjectFile } from '../docs/sources.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { checkout as root, execute, INSTALL_MS, installTools, newProject, packedTarball } from '../support/installed.ts'
import { COMMAND, describeOnNode, sceneLimit } from './support/on-node.ts'
import { expectTelemetry, sdkPackages } from './support/opentelemetry.ts'
import { NURSERY_OUTPUT, nurseryProgram } from './support/nursery-program.ts'

const tools = join(root, 'node_modules', '.bin')

const where = fixtureScript(new URL('fixtures/where.ts', import.meta.url))

/** The same names as a user with TypeScript sees them. */
const typedUse = `import { expose, openNursery, run, waitForActor } from 'greenroom'
import { invite } from 'greenroom/admin'
import { type ActorTree, describeTree } from 'greenroom/observe'
import { type Store, storeContract } from 'greenroom/store'

export const specialists = async (store: Store): Promise<[ActorTree, string, unknown[]]> => [
  await describeTree(await waitForActor('worker')),
  await invite('shop'),
  await storeContract(() => () => store),
]

export async function double(n: number): Promise<number> {
  return 2 * n
}
expose(import.meta, { double }, 'sums')

await run(() =>
  openNursery(async (nursery) => {
    const portal = await nursery.runInActor('worker', double, 21)
    const typed: number = await (await waitForActor('worker')).run(double, 1)
    // @ts-expect-error a number is wanted
    await portal.run(double, 'one')
    return typed
  }),
)
`

const typedRequire = `import observe = require('greenroom/observe')

export const text: Promise<string> = observe.describeTree().then(observe.showTree)
// @ts-expect-error a tree is wanted
observe.showTree(1)
`

describe('the package', () => {
  let files: string[]
  let project: string

  beforeAll(async () => {
    const listing = await execute('tar', ['-tzf', await packedTarball()], root)
    files = listing
      .trim()
      .replaceAll(/^package\//gm, '')
      .split('\n')
    project = await newProject()
    await writeFile(join(project, 'scene.ts'), nurseryProgram())
  }, INSTALL_MS)

  afterAll(async () => {
    await rm(project, { recursive: true, force: true })
  })

  test('contains only compiled files, the manifest, the licence and the manual', () => {
    const papers = files.filter((path) => !/^(dist|docs|examples)\//.test(path))
    expect(papers.toSorted()).toEqual([
      'ARCHITECTURE.md',
      'CHANGELOG.md',
      'LICENSE',
      'README.md',
      'bench/README.md',
      'llms.txt',
      'package.json',
    ])
    expect(files).toEqual(
      expect.arrayContaining(['dist/index.js', 'dist/index.d.ts', 'dist/cli/index.js', 'dist/testing/index.js']),
    )
    expect(files).toEqual(expect.arrayContaining(['dist/boot/boot.mjs', 'dist/boot/THIRD-PARTY-LICENSES.txt']))
    // A top-level await in any module makes the bundler write a chunk for each.
    expect(files.filter((file) => /^dist\/boot\/[^/]+\.mjs$/.test(file)).length).toBeLessThan(40)
    expect(files).toContain('dist/web/bundle/THIRD-PARTY-LICENSES.txt')
    expect(
      files.filter((path) => /^dist\/(?!web\/bundle\/|boot\/)/.test(path) && !/\.(c?js|d\.c?ts)$/.test(path)),
    ).toEqual([])
  })

  test('contains every page and example of the repository', async () => {
    const tracked = (await execute('git', ['ls-files', 'docs', 'examples'], root)).trim().split('\n')
    const onlyForClones = /^examples\/(package\.json|in-clone\/)/
    const neverPacked = /\/(\.gitignore|package-lock\.json)$/
    const expected = tracked.filter((path) => !onlyForClones.test(path) && !neverPacked.test(path))
    expect(files.filter((path) => onlyForClones.test(path))).toEqual([])
    expect(expected).toContain('docs/README.md')
    expect(expected.filter((path) => !files.includes(path))).toEqual([])
  })

  test('has examples that run where they are copied to', async () => {
    await execute('cp', ['-r', 'node_modules/greenroom/examples', '.'], project)
    expect(await execute(process.execPath, ['examples/scene.ts'], project)).toContain('Hi my name is gretchen')
    const sources = files.filter((path) => /^examples\/.*\.(tsx?|c?js)$/.test(path))
    const leaving = sources.filter((path) =>
      [...readFileSync(join(project, path), 'utf8').matchAll(/'(\.\.\/[^']+)'/g)].some(([, relative = '']) =>
        ['', '.ts'].every((end) => !files.includes(join(path, '..', relative + end))),
      ),
    )
    expect(leaving).toEqual([])
  })

  test('has the target of every link and image in its pages', () => {
    const installed = pathToFileURL(join(project, 'node_modules/greenroom/'))
    const pages = files.filter((path) => path.endsWith('.md') || path === 'llms.txt')
    const all = pages.flatMap((page) => links(new URL(page, installed)).map((link) => ({ page, link })))
    expect(all.filter(({ page }) => page === 'README.md')).not.toEqual([])
    const broken = all.filter(({ link }) => !link.href.startsWith(installed.href) || !resolves(link))
    expect(broken.map(({ page, link }) => `${page}: ${link.href}`)).toEqual([])
  })

  test('installs the greenroom command', async () => {
    const command = join(project, 'node_modules', '.bin', 'greenroom')
    expect(existsSync(command)).toBe(true)
    expect(await readFile(command, 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/)
  })

  describeOnNode(process.versions.node, () => project)

  test("passes the manual's check of an install, with its own version", async () => {
    const [, line = '', version] = /^npx (.*?) +# prints ([\d.]+);/m.exec(readProjectFile('docs/start/install.md'))!
    expect((await execute('npx', line.split(' '), project)).trim()).toBe(version)
  })

  test('has the full licence of every bundled package', async () => {
    const boot = join(project, 'node_modules/greenroom/dist/boot')
    const notices = await readFile(join(boot, 'THIRD-PARTY-LICENSES.txt'), 'utf8')
    const script = await readFile(join(boot, 'packages.js'), 'utf8')
    const [, ...packages] = (JSON.parse(script.slice(2, script.indexOf('\n'))) as Header).packages
    expect(packages.map(({ name }) => name)).toEqual(expect.arrayContaining(['libp2p', '@noble/curves']))
    for (const { name, version } of packages) expect(notices).toContain(`\n${name} ${version} (`)
    expect(notices).toContain('END OF TERMS AND CONDITIONS')
  })

  async function bootFinding() {
    const env = { XDG_RUNTIME_DIR: project, XDG_STATE_HOME: project, XDG_CONFIG_HOME: project }
    // It exits with 1, because no mesh runs.
    const report = await execute(process.execPath, [COMMAND, 'doctor', '--json'], project, { env }).catch(
      (error: { cause: { stdout: string } }) => error.cause.stdout,
    )
    return (JSON.parse(report) as DoctorReport).findings.find(({ check }) => check === 'boot')?.what
  }

  test('an update of a nested package reaches the program, its children and the command', async () => {
    const [name, importer, file] = ['@noble/ciphers', 'node_modules/@libp2p/noise', 'chacha.js']
    const updated = join(project, importer, 'node_modules', name)
    await cp(join(project, 'node_modules', name), updated, { recursive: true, force: false, errorOnExist: true })
    onTestFinished(async () => await rm(updated, { recursive: true }))
    const manifest = JSON.parse(await readFile(join(updated, 'package.json'), 'utf8')) as object
    await writeFile(join(updated, 'package.json'), JSON.stringify({ ...manifest, version: '99.0.0' }))
    const loads = join(updated, 'loads.txt')
    await appendFile(join(updated, file), `\nprocess.getBuiltinModule('fs').appendFileSync('${loads}', 'x')\n`)

    expect(await execute(process.execPath, ['scene.ts'], project)).toBe(NURSERY_OUTPUT)
    expect(await readFile(loads, 'utf8')).toBe('xxx')
    // A busy machine may not have finished the link in time.
    await execute(process.execPath, ['node_modules/greenroom/dist/boot/link.mjs'], project)
    expect(await bootFinding()).toContain('actors load the bundle')
    expect(await readFile(loads, 'utf8')).toBe('xxxx')
  })

  test('boots children from its bundle, with one copy of the library', async () => {
    await writeFile(join(project, 'where.js'), where)
    const [file, same] = (await execute(process.execPath, ['where.js'], project, sceneLimit)).trim().split('\n')
    expect(file).toBe(await realpath(join(project, 'node_modules', 'greenroom', 'dist', 'boot', 'boot.mjs')))
    expect(same).toBe('true')
  })

  test(
    'reports to OpenTelemetry SDK 2 although a newer API is installed too',
    async () => {
      await expectTelemetry(project, await installTools(...sdkPackages(2)))
    },
    INSTALL_MS,
  )

  test('type-checks in a strict TypeScript project', async () => {
    await writeFile(join(project, 'typed.ts'), typedUse)
    await writeFile(join(project, 'required.cts'), typedRequire)
    const strict = ['--strict', '--noEmit', '--skipLibCheck', '--module', 'nodenext', '--target', 'esnext']
    const types = ['--typeRoots', join(root, 'node_modules', '@types'), '--types', 'node']
    const programs = ['--ignoreConfig', 'typed.ts', 'required.cts']
    const complaints = await execute(join(tools, 'tsc'), [...strict, ...types, ...programs], project)
    expect(complaints).toBe('')
    // The schema library's types are over 600 kB, and no public type needs them.
    const listing = [...strict, ...types, '--ignoreConfig', '--listFilesOnly', 'typed.ts']
    const loaded = await execute(join(tools, 'tsc'), listing, project)
    expect(loaded).toContain('greenroom/dist/index.d.ts')
    expect(loaded).not.toContain('valibot')
  })
})
