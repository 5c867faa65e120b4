import { join } from 'node:path'
import { expect, test } from 'vitest'
import { greenroom } from '../support/greenroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { layoutOf, packageAt } from '../../features/code/scan/support/layouts.ts'

useRuntimeDir()

const files = { 'main.ts': "import 'zod'; import './gone\u001b.ts'", ...packageAt('node_modules/zod', '4.1.0') }

test('deploy --dry-run prints files, packages, missing imports and the total', async () => {
  const { code, stdout } = await greenroom('deploy', '--dry-run', join(layoutOf(files).folder, 'main.ts'))
  expect(code).toBe(0)
  expect(stdout).toMatch(/\d+ B {2}main\.ts\n/)
  expect(stdout).toMatch(/ 2 {2}zod 4\.1\.0\n/)
  expect(stdout).toContain("Not found: './gone\\x1b.ts', which main.ts imports")
  expect(stdout).toMatch(/Version [\da-f]{12} of .*my café for .*: 4 files/)
})

test('deploy --dry-run --json names the version that a program ships', async () => {
  const layout = layoutOf(files)
  const { stdout } = await greenroom('deploy', '--dry-run', '--json', join(layout.folder, 'main.ts'))
  expect(JSON.parse(stdout)).toMatchObject({
    version: (await layout.scan()).id,
    files: [{ path: 'main.ts' }, { path: 'package.json', bytes: 17 }],
    packages: [{ name: 'zod', version: '4.1.0', files: 2 }],
    total: { files: 4 },
  })
})

test('deploy --dry-run names a listed dependency that stays behind', async () => {
  const layout = layoutOf({ ...files, 'main.ts': '', 'package.json': { dependencies: { zod: '4' } } })
  const { stdout } = await greenroom('deploy', '--dry-run', join(layout.folder, 'main.ts'))
  expect(stdout).toContain('Stays behind: node_modules/zod (not imported)')
})

test('deploy --dry-run sums up many packages, which its JSON names in full', async () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f', 'large']
  const { folder } = layoutOf({
    'main.ts': names.map((name) => `import '${name}'`).join('\n'),
    ...Object.fromEntries(names.flatMap((name) => Object.entries(packageAt(`node_modules/${name}`, '4.1.0')))),
    'node_modules/large/data.txt': 'x'.repeat(10_000),
  })
  const file = join(folder, 'main.ts')
  const { stdout } = await greenroom('deploy', file, '--dry-run')
  expect(stdout).toMatch(/PACKAGE\n.* large 4\.1\.0\n(.* 4\.1\.0\n){4}These are the largest of 7 packages, with 10/)
  expect(JSON.parse((await greenroom('deploy', file, '--dry-run', '--json')).stdout).packages).toHaveLength(7)
})
