import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { fixtureScript } from '../../support/fixture-source.ts'
import { deadline } from '../../support/headroom.ts'
import { checkout as root, execute, INSTALL_MS, nodeBinary } from '../../support/installed.ts'
import { NURSERY_OUTPUT, nurseryProgram } from './nursery-program.ts'

export const COMMAND = 'node_modules/greenroom/dist/cli/index.js'

/** The longest that the scene may take, in milliseconds. */
export const sceneLimit = { timeout: deadline(45_000) }

const ownTest = fixtureScript(new URL('../fixtures/own-test.ts', import.meta.url))

const subPaths = fixtureScript(new URL('../fixtures/sub-paths.ts', import.meta.url))

/** Defines the tests that hold on every supported Node. @param project returns a folder with the package installed */
export function describeOnNode(version: string, project: () => string): void {
  describe(`on Node ${version}`, () => {
    let node: string
    beforeAll(async () => {
      node = await nodeBinary(version)
      await writeFile(join(project(), 'scene.ts'), nurseryProgram())
    }, INSTALL_MS)

    test("runs the tutorial's nursery", async () => {
      expect((await execute(node, ['--version'], project())).trim()).toBe(`v${version}`)
      expect(await execute(node, ['scene.ts'], project(), sceneLimit)).toBe(NURSERY_OUTPUT)
    })

    test('loads from one file with --import greenroom/bundled', async () => {
      await writeFile(
        join(project(), 'loaded.ts'),
        `${nurseryProgram()}
if (import.meta.main) console.log(import.meta.resolve('greenroom'))
`,
      )
      const output = await execute(node, ['--import', 'greenroom/bundled', 'loaded.ts'], project(), sceneLimit)
      expect(output).toContain(NURSERY_OUTPUT)
      expect(output).toMatch(/\/greenroom\/dist\/boot\/index\.mjs\n$/)
    })

    test('runs inside a CommonJS script', async () => {
      const example = await readFile(join(root, 'examples', 'embedded.cjs'), 'utf8')
      await writeFile(join(project(), 'embedded.cjs'), example)
      const output = await execute(node, ['embedded.cjs'], project(), sceneLimit)
      expect(output).toBe('script hears of 6 words\nthe script goes on without a mesh\n')
    })

    test('provides a working greenroom/testing', async () => {
      await writeFile(join(project(), 'mesh.mjs'), ownTest)
      expect(await execute(node, ['mesh.mjs'], project(), sceneLimit)).toBe('Hi my name is frank 1000\n')
    })

    test.each([
      ['greenroom/web', "named('count')", 'INVALID_ARGUMENT'],
      ['greenroom/web', 'registerError(1)', 'INVALID_ARGUMENT'],
      ['greenroom/web', "joinMesh('nonsense')", 'BAD_INVITATION'],
      ['greenroom', 'registerError(1)', 'INVALID_ARGUMENT'],
    ])('prints an uncaught error of %s from %s without a page of code', async (entry, call, code) => {
      const program = `import * as library from '${entry}'; library.${call}`
      const stderr = await execute(node, ['--input-type=module', '-e', program], project(), sceneLimit).catch(
        (error: { cause: { stderr: string } }) => error.cause.stderr,
      )
      expect(stderr.length).toBeLessThan(2_000)
      expect(stderr).toContain(code)
    })

    test('shares one copy of the library with its sub-paths, to import and require', async () => {
      await writeFile(join(project(), 'paths.mjs'), subPaths)
      expect(await execute(node, ['paths.mjs'], project(), sceneLimit)).toBe(
        'root: none differs\nchild: none differs\nERR_ASSERTION\n',
      )
    })

    test('provides a command that founds a mesh and lists its actors', async () => {
      const env = { XDG_RUNTIME_DIR: project(), XDG_STATE_HOME: project(), XDG_CONFIG_HOME: project() }
      const greenroom = async (...args: string[]) =>
        await execute(node, [COMMAND, ...args, '--mesh', 'installed'], project(), { env })
      expect(await greenroom('--help')).toContain('invite')
      await greenroom('up', '--name', 'odeon', '--listen', '/ip4/127.0.0.1/tcp/0', '--detach')
      try {
        expect(await greenroom('actors')).toContain('odeon')
      } finally {
        await greenroom('leave')
      }
    })
  })
}
