// A workspace with zod, sharp, a TypeScript sibling and a data file, as npm and pnpm install it.
import { mkdir, mkdtemp, realpath, rename, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fixtureSource } from '../../support/fixture-source.ts'
import { execute, installTools, newProject, npm, packedTarball } from '../../support/installed.ts'

const IMAGES = fixtureSource(new URL('../fixtures/workspace/images.ts', import.meta.url))

const MAIN = fixtureSource(new URL('../fixtures/workspace/main.ts', import.meta.url))

/** The sibling's source. It throws at line 2, column 24. */
export const sizes = (factor: number): string => `export function scaled(width: number): number {
  if (width < 1) throw new RangeError('too narrow')
  return width * ${factor}
}
`

const SOURCES = {
  'sizes/index.ts': sizes(1),
  'app/images.ts': IMAGES,
  'app/main.ts': MAIN,
  'app/data/logo.svg': '<svg xmlns="http://www.w3.org/2000/svg" width="40" height="20"><circle r="9"/></svg>',
  'app/.env': 'TOKEN=private\n',
}

export async function writeFiles(folder: string, files: Record<string, string | Uint8Array>): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(folder, path)), { recursive: true })
    await writeFile(join(folder, path), content)
  }
}

/** Returns the workspace's folder, whose name has a space and an accent. The caller removes the folder above it. */
export async function newWorkspace(tool: 'npm' | 'pnpm'): Promise<string> {
  const folder = join(await realpath(await mkdtemp(join(tmpdir(), 'greenroom-workspace-'))), 'my café')
  const dependencies = {
    '@studio/sizes': tool === 'npm' ? '*' : 'workspace:*',
    greenroom: `file:${await packedTarball()}`,
    sharp: '0.35.6',
    zod: '4.7.4',
  }
  const member = { version: '1.0.0', type: 'module' }
  // For its lockfile.
  if (tool === 'npm') await rename(await newProject(), folder)
  await writeFiles(folder, {
    ...SOURCES,
    'package.json': JSON.stringify({ private: true, ...(tool === 'npm' && { workspaces: ['app', 'sizes'] }) }),
    'sizes/package.json': JSON.stringify({ name: '@studio/sizes', ...member, exports: './index.ts' }),
    'app/package.json': JSON.stringify({ name: 'app', ...member, dependencies, greenroom: { include: ['data/**'] } }),
  })
  if (tool === 'npm') await npm(['install'], folder)
  else {
    await writeFile(join(folder, 'pnpm-workspace.yaml'), 'packages: [app, sizes]\n')
    await execute(join(await installTools('pnpm@12.31.0'), 'node_modules/.bin/pnpm'), ['install'], folder)
  }
  return folder
}
