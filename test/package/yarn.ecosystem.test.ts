// Yarn 4 with its default Plug'n'Play replaces Node's file functions and has no node_modules.
import { mkdir, mkdtemp, realpath, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { execute, INSTALL_MS, installTools, npm, packedTarball } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const SHOP = fixtureScript(new URL('fixtures/yarn/shop.ts', import.meta.url))
const MAIN = fixtureScript(new URL('fixtures/yarn/main.ts', import.meta.url))

describe.each(['pnp', 'node-modules'])('a Yarn monorepo with the linker %s', (nodeLinker) => {
  const runtime = useRuntimeDir()
  let root: string
  let yarn: (folder: string, ...args: string[]) => Promise<string>

  beforeAll(async () => {
    root = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-yarn-')))
    const script = join(await installTools('@yarnpkg/cli-dist@4.19.0'), 'node_modules/@yarnpkg/cli-dist/bin/yarn.js')
    const greenroom = `file:${await packedTarball()}`
    // Yarn would install a tarball once for each workspace that names it.
    const resolutions = { greenroom }
    const manifest = (fields: object): string => JSON.stringify({ private: true, type: 'module', ...fields })
    const files = {
      'package.json': manifest({ workspaces: ['packages/*'], dependencies: { greenroom }, resolutions }),
      'packages/app/package.json': manifest({
        name: '@studio/app',
        dependencies: { greenroom, '@studio/sums': 'workspace:*' },
      }),
      'packages/app/shop.js': SHOP,
      'packages/app/main.js': MAIN,
      'packages/sums/package.json': manifest({ name: '@studio/sums', exports: './index.js' }),
      'packages/sums/index.js': 'export const doubled = (n) => 2 * n',
    }
    for (const [file, text] of Object.entries(files)) {
      await mkdir(dirname(join(root, file)), { recursive: true })
      await writeFile(join(root, file), text)
    }
    const env = {
      YARN_NODE_LINKER: nodeLinker,
      YARN_GLOBAL_FOLDER: join(root, '.yarn/global'),
      YARN_NPM_REGISTRY_SERVER: (await npm(['config', 'get', 'registry'], root)).trim(),
      YARN_NPM_MINIMAL_AGE_GATE: '0',
      YARN_ENABLE_IMMUTABLE_INSTALLS: 'false',
      YARN_ENABLE_TELEMETRY: 'false',
      GREENROOM_MESH: 'studio',
    }
    yarn = async (folder, ...args) => await execute(process.execPath, [script, ...args], join(root, folder), { env })
    await yarn('.', 'install')
  }, INSTALL_MS)
  afterAll(async () => await rm(root, { recursive: true, force: true }))

  test(
    'runs a named mesh, whose host at the root finds the modules of a workspace',
    { timeout: INSTALL_MS },
    async () => {
      const greenroom = async (...args: string[]): Promise<string> => await yarn('.', 'greenroom', ...args)
      await greenroom('up', '--name', 'rex', '--listen', '127.0.0.1:0', '--allow-spawn', '--allow-debug', '--detach')
      try {
        expect(await yarn('packages/app', 'node', 'main.js')).toBe('42\n42\n42\n5\n')
        expect(await yarn('packages/app', 'greenroom', 'run', 'main.js')).toBe('42\n42\n42\n10\n')
        await eventually(
          'the history has it',
          async () => (await greenroom('history')).includes('recorded sold'),
          60_000,
        )
        expect(await greenroom('history', '--verify')).toContain('no change was found')
        expect(JSON.parse(await greenroom('profile', 'rex', '--for', '100ms', '-o', '-'))).toHaveProperty('nodes')
        await greenroom('profile', 'rex', '--for', '100ms', '-o', join(runtime.path, 'rex.cpuprofile'))
        const { findings } = JSON.parse(await greenroom('doctor', '--json')) as { findings: { severity: string }[] }
        expect(findings.length).toBeGreaterThan(0)
        expect(findings.filter(({ severity }) => severity === 'problem')).toEqual([])
        await greenroom('entities', 'export', join(runtime.path, 'export.jsonl'))
        expect(
          await greenroom(
            'entities',
            'import',
            join(runtime.path, 'export.jsonl'),
            '--store',
            `sqlite:${runtime.path}/copy.db`,
          ),
        ).toMatch(/1 entit/)
      } finally {
        await greenroom('leave')
      }
    },
  )
})
