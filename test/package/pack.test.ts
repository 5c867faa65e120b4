import { existsSync } from 'node:fs'
import { readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { checkout as root, execute, INSTALL_MS, installTools, newProject, packedTarball } from '../support/installed.ts'

const tools = join(root, 'node_modules', '.bin')

/** The oldest Node that the scene runs on: `import.meta.main` is new in it. The newest is the project's own. */
const oldestNode = '24.2.0'

/** The longest that the scene may take, in milliseconds. */
const sceneLimit = { timeout: 45_000 }

/** A program as a user without TypeScript writes it. */
const scene = `import { currentActor, expose, openNursery, run, waitForActor } from 'greenroom'

export async function hi() {
  return \`Hi my name is \${currentActor().name}\`
}

export async function sayHello(other) {
  await using portal = await waitForActor(other)
  return await portal.run(hi)
}

expose(import.meta, { hi, sayHello }, 'film')

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      console.log('Alright... Action!')
      const donny = await nursery.runInActor('donny', sayHello, 'gretchen')
      const gretchen = await nursery.runInActor('gretchen', sayHello, 'donny')
      console.log(await gretchen.result())
      console.log(await donny.result())
      console.log('CUTTTT CUUTT CUT!!?! Donny!! You are supposed to say...')
    }),
  )
}
`

/** Says what a child runs, and whether the library that its modules import is the one that it runs on. */
const where = `import { currentActor, expose, openNursery, run } from 'greenroom'

export const look = () => [process.argv[1], currentActor().name === 'here']
expose(import.meta, { look }, 'where')

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      const portal = await nursery.runInActor('here', look)
      for (const line of await portal.result()) console.log(line)
    }),
  )
}
`

/** A test of a user's own, without a test runner. */
const ownTest = `import { currentActor, expose } from 'greenroom'
import { fakeClock, openTestMesh, watchLeftovers } from 'greenroom/testing'

export const hi = () => \`Hi my name is \${currentActor().name}\`
const film = expose(import.meta, { hi }, 'film')

const expectNothingLeft = watchLeftovers()
{
  await using mesh = await openTestMesh()
  using clock = fakeClock()
  await clock.advance(1_000)
  const frank = await mesh.startActor('frank', { modules: [film] })
  console.log(await frank.portal.run(hi), clock.now())
}
await expectNothingLeft()
`

/** The same names as a user with TypeScript sees them. */
const typedUse = `import { expose, openNursery, run, waitForActor } from 'greenroom'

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

describe('the package', () => {
  let files: string[]
  let project: string
  const binaries: Record<'oldest' | 'own', string> = { oldest: '', own: process.execPath }

  beforeAll(async () => {
    const listing = await execute('tar', ['-tzf', await packedTarball()], root)
    files = listing
      .trim()
      .replaceAll(/^package\//gm, '')
      .split('\n')
    project = await newProject()
    await writeFile(join(project, 'scene.js'), scene)
    binaries.oldest = join(await installTools(`node@${oldestNode}`), 'node_modules', 'node', 'bin', 'node')
  }, INSTALL_MS)

  afterAll(async () => {
    await rm(project, { recursive: true, force: true })
  })

  test('holds the compiled files and the papers, and nothing else', () => {
    const papers = files.filter((path) => !path.startsWith('dist/'))
    expect(papers.toSorted()).toEqual(['CHANGELOG.md', 'LICENSE', 'README.md', 'package.json'])
    expect(files).toEqual(
      expect.arrayContaining(['dist/index.js', 'dist/index.d.ts', 'dist/cli/index.js', 'dist/testing/index.js']),
    )
    expect(files).toEqual(expect.arrayContaining(['dist/boot/boot.mjs', 'dist/boot/THIRD-PARTY-LICENSES.txt']))
    expect(files.filter((path) => /^dist\/(?!boot\/)/.test(path) && !/\.(js|d\.ts)$/.test(path))).toEqual([])
  })

  test('brings the greenroom command', async () => {
    const command = join(project, 'node_modules', '.bin', 'greenroom')
    expect(existsSync(command)).toBe(true)
    expect(await readFile(command, 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/)
  })

  test.each([
    { which: 'oldest', version: `v${oldestNode}` },
    { which: 'own', version: process.version },
  ] as const)('plays a scene of two actors in plain JavaScript on Node $version', async ({ which, version }) => {
    const node = binaries[which]
    expect((await execute(node, ['--version'], project)).trim()).toBe(version)
    const output = await execute(node, ['scene.js'], project, sceneLimit)
    expect(output.trim().split('\n')).toEqual([
      'Alright... Action!',
      'Hi my name is donny',
      'Hi my name is gretchen',
      'CUTTTT CUUTT CUT!!?! Donny!! You are supposed to say...',
    ])
  })

  test.each(['oldest', 'own'] as const)('loads from one file with --import greenroom/bundled (%s)', async (which) => {
    await writeFile(
      join(project, 'loaded.js'),
      `${scene}
if (import.meta.main) console.log(import.meta.resolve('greenroom'))
`,
    )
    const output = await execute(binaries[which], ['--import', 'greenroom/bundled', 'loaded.js'], project, sceneLimit)
    expect(output).toMatch(/^Alright\.\.\. Action!\n[^]*CUT!![^]*\/greenroom\/dist\/boot\/index\.mjs\n$/)
  })

  test('boots children from its bundle, in which there is one copy of the library', async () => {
    await writeFile(join(project, 'where.js'), where)
    const [file, same] = (await execute(process.execPath, ['where.js'], project, sceneLimit)).trim().split('\n')
    expect(file).toBe(await realpath(join(project, 'node_modules', 'greenroom', 'dist', 'boot', 'boot.mjs')))
    expect(same).toBe('true')
  })

  test.each(['oldest', 'own'] as const)('is embedded in a script in CommonJS (%s)', async (which) => {
    const example = await readFile(join(root, 'examples', 'embedded.cjs'), 'utf8')
    await writeFile(join(project, 'embedded.cjs'), example.replace('../index.ts', 'greenroom'))
    const output = await execute(binaries[which], ['embedded.cjs'], project, sceneLimit)
    expect(output).toBe('script hears of 6 words\nthe script goes on without a mesh\n')
  })

  test.each(['oldest', 'own'] as const)('brings a mesh in one process for tests (%s)', async (which) => {
    await writeFile(join(project, 'mesh.mjs'), ownTest)
    expect(await execute(binaries[which], ['mesh.mjs'], project, sceneLimit)).toBe('Hi my name is frank 1000\n')
  })

  test('its command makes a mesh, and looks into it', async () => {
    const command = join(project, 'node_modules', 'greenroom', 'dist', 'cli', 'index.js')
    const help = await execute(binaries.oldest, [command, '--help'], project)
    expect(help).toContain('invite')
  })

  test('shows its types to a strict TypeScript project', async () => {
    await writeFile(join(project, 'typed.ts'), typedUse)
    const strict = ['--strict', '--noEmit', '--skipLibCheck', '--module', 'nodenext', '--target', 'esnext']
    const types = ['--typeRoots', join(root, 'node_modules', '@types'), '--types', 'node']
    const complaints = await execute(join(tools, 'tsc'), [...strict, ...types, '--ignoreConfig', 'typed.ts'], project)
    expect(complaints).toBe('')
  })
})
