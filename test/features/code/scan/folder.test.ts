import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { ownPlatform } from '../../../../features/code/format/platform.ts'
import { showLeftOut } from '../../../../features/code/progress.ts'
import type { ProjectVersion } from '../../../../features/code/scan/project.ts'
import {
  type Files,
  type Layout,
  layoutOf,
  linksIn,
  ownPathsOf,
  packageAt,
  packagePathsOf,
  reasonsIn,
} from './support/layouts.ts'

interface Start {
  readonly script?: string
  readonly below?: string
  readonly persist?: string[]
  readonly secrets?: string[]
}

function scan(
  layout: Layout,
  { script = 'node main.js', below = '', persist = [], secrets }: Start = {},
): Promise<ProjectVersion> {
  const commands = script.split(' && ').map((command) => command.split(' '))
  return layout.open().folderVersion(join(layout.folder, below), { commands, persist, secrets }, ownPlatform())
}

const git = (layout: Layout, ...args: string[]): void =>
  void execFileSync('git', args, { cwd: layout.folder, stdio: 'pipe' })
const empty = (...paths: string[]): Files => Object.fromEntries(paths.map((path) => [path, '']))
const listing = (...names: string[]): object => Object.fromEntries(names.map((name) => [name, '1']))
/** The own files, without those that every project has. */
const sentOf = (version: ProjectVersion): string[] =>
  ownPathsOf(version).filter((path) => !/(package\.json|\.gitignore)$/.test(path))

describe('files', () => {
  test('a .gitignore counts without a repository, also as Windows saves it', async () => {
    const version = await scan(
      layoutOf({ '.gitignore': '\uFEFFlogs\r\n*.db\r\n', ...empty('logs/a', 'v/é.db', 'v/a.pug', '.swcrc') }),
    )
    expect(version.entries).toEqual(['package.json'])
    expect(sentOf(version)).toEqual(['.swcrc', 'v/a.pug'])
    expect(showLeftOut(version)).toEqual([
      'not sent, because git ignores them: logs, v/é.db. To send one, add it to greenroom.include',
    ])
  })

  test('a folder in a repository follows its rules and its index, and a submodule its own', async () => {
    const layout = layoutOf({
      '.gitignore': '*.tmp',
      'app/package.json': {},
      'app/sub/.gitignore': 'local',
      ...empty('beside', 'app/a.tmp', 'app/forced.tmp', 'app/deleted', 'app/new', 'app/sub/b.tmp', 'app/sub/local'),
    })
    git(layout, 'init')
    git(layout, 'init', '--separate-git-dir=../sub.git', 'app/sub')
    git(layout, 'update-index', '--add', '--cacheinfo', `160000,${'1'.repeat(40)},app/sub`)
    git(layout, 'add', '-f', 'app/forced.tmp', 'app/deleted')
    rmSync(join(layout.folder, 'app/deleted'))
    expect(sentOf(await scan(layout, { below: 'app' }))).toEqual(['forced.tmp', 'new', 'sub/b.tmp'])
  })

  test('a folder that its repository ignores follows only its own rules', async () => {
    const layout = layoutOf({
      '.gitignore': '*',
      'app/.gitignore': 'b',
      'app/package.json': {},
      ...empty('app/a', 'app/b'),
    })
    git(layout, 'init')
    expect(sentOf(await scan(layout, { below: 'app' }))).toEqual(['a'])
  })

  test('a broken repository fails the scan', async () => {
    await expect(scan(layoutOf({ '.git': 'gitdir: gone', a: '' }))).rejects.toThrow('git cannot say what it ignores')
  })

  test.each([true, false])(
    'without git, the same files stay behind as with it (a repository: %s)',
    async (isRepository) => {
      const sent = ['a.txt', 'keep.sql', 'lib/top', 'lib/logs', 'lib/out/a', 'lib/x/only', '[id]/a', 'i/local', '#c']
      const ignored = [
        'top',
        'a.sql',
        'lib/é.sql',
        'logs/a',
        'out/a',
        'lib/only',
        'lib/x/deep',
        '[id]/local',
        '#b',
        'spaced',
      ]
      const layout = layoutOf({
        '.gitignore': '*.sql\napp/spaced  \n',
        'app/package.json': {},
        'app/.gitignore': '\uFEFF/top\r\n\r\n#c\r\n\\#b\r\n!keep.sql\r\nlogs/\r\nout\r\n!out/a\r\n',
        'app/lib/.gitignore': '!out\n/only\ndeep',
        'app/[id]/.gitignore': 'local',
        ...empty(...[...sent, ...ignored].map((path) => `app/${path}`)),
      })
      if (isRepository) git(layout, 'init')
      expect(sentOf(await scan(layout, { below: 'app' })).toSorted()).toEqual(sent.toSorted())
      const { PATH } = process.env
      process.env.PATH = layout.folder
      try {
        expect(sentOf(await scan(layout, { below: 'app' })).toSorted()).toEqual(sent.toSorted())
      } finally {
        process.env.PATH = PATH
      }
      expect(layout.warnings).toEqual([])
    },
  )

  test('include adds ignored files, and its ! takes files out, also of packages', async () => {
    const include = [
      'data/seed',
      '!.\\docs\\',
      'docs/kept',
      '!**/*.{md,txt}',
      '!node_modules/a/web/**',
      '!node_modules/b',
    ]
    const version = await scan(
      layoutOf({
        'package.json': { dependencies: listing('a'), greenroom: { include } },
        '.gitignore': 'data',
        ...empty(
          'data/seed',
          'data/live',
          'docs/kept',
          'docs/big',
          'a.md',
          'node_modules/a/a.md',
          'node_modules/a/web/.x',
        ),
        ...packageAt('node_modules/a', '1', { dependencies: listing('b') }),
        ...packageAt('node_modules/b', '1'),
      }),
    )
    expect(sentOf(version)).toEqual(['data/seed', 'docs/kept'])
    expect(version.packages).toMatchObject([{ name: 'a', files: 3 }])
    expect(reasonsIn(version)).toEqual({
      'a.md': 'excluded',
      'data/live': 'ignored',
      'docs/big': 'excluded',
      'node_modules/a/web': 'excluded',
      'node_modules/b': 'excluded',
    })
  })

  test('secrets are named and not sent, and include cannot send a file of variables', async () => {
    const layout = layoutOf({
      'package.json': { greenroom: { include: ['ca.pem', 'prod.txt', 'alias', 'vars'] } },
      'account.json': `-----BEGIN PRIVATE KEY-----\n${'A'.repeat(64)}`,
      ...empty('.env', 'ca.pem', 'prod.txt'),
      alias: '-> .env',
      vars: '-> prod.txt',
    })
    const version = await scan(layout, { secrets: [join(layout.folder, 'prod.txt')] })
    expect(sentOf(version)).toEqual(['ca.pem'])
    expect(reasonsIn(version)).toEqual({ '.env': 'secret', 'account.json': 'secret', 'prod.txt': 'secret' })
  })

  test('empty folders and links keep their place, unless a link leads to what stays behind', async () => {
    const layout = layoutOf({
      'app/package.json': {},
      'app/.gitignore': 'uploads/*\ntmp',
      ...empty('app/uploads/a', 'app/a', 'shared/b', 'disk/c'),
      'app/file': '-> a',
      'app/loop': '-> .',
      'app/shared': '-> ../shared',
      'app/gone': '-> nowhere',
    })
    layout.write({ 'app/disk': `-> ${join(layout.folder, 'disk')}` })
    mkdirSync(join(layout.folder, 'app/tmp'))
    const version = await scan(layout, { below: 'app' })
    expect(sentOf(version)).toEqual(['app/a', 'shared/b'])
    expect(version.manifests[0]!.manifest.folders).toEqual(['app/tmp', 'app/uploads'])
    expect(linksIn(version)).toEqual({ 'app/file': 'app/a', 'app/loop': 'app', 'app/shared': 'shared' })
    expect(layout.warnings).toEqual([
      expect.stringContaining('gone is not sent'),
      expect.stringContaining('disk is not sent'),
    ])
  })
})

describe('ignored build output', () => {
  test.each(['node dist/main --db data/dev.sqlite data', 'node .', 'cd dist && node main.js'])(
    'is sent for %s, without persisted data',
    async (script) => {
      const layout = layoutOf({
        'package.json': { main: 'dist/main.js' },
        '.gitignore': 'dist\ndata',
        ...empty('dist/main.js', 'dist/a.html', 'dist/uploads/a', 'data/dev.sqlite'),
      })
      const version = await scan(layout, { script, persist: ['dist/uploads'] })
      expect(sentOf(version)).toEqual(['dist/a.html', 'dist/main.js'])
      expect(reasonsIn(version)).toEqual({ data: 'ignored', 'dist/uploads': 'ignored' })
    },
  )

  test.each(['dist/*\n!dist/.keep', '*.js\n*.html'])('is sent whole if git ignores it by %j', async (rules) => {
    const layout = layoutOf({
      '.gitignore': rules,
      ...empty('dist/.keep', 'dist/main.js', 'dist/routes/a.js', 'dist/z.html'),
    })
    expect(sentOf(await scan(layout, { script: 'node dist/main' }))).toEqual([
      'dist/.keep',
      'dist/main.js',
      'dist/routes/a.js',
      'dist/z.html',
    ])
  })

  test.each([
    ["express.static('dist')", ['dist/index.html']],
    ["new URL('../dist/index.html', import.meta.url)", ['dist/index.html']],
    ["join(__dirname, '..', 'client', 'build')", ['client/build/index.html']],
    ['`${root}/dist`', ['dist/index.html']],
    ["const way = 'out', distance = 'distance'", []],
  ])('is sent if the server names it, as in %s', async (code, built) => {
    const layout = layoutOf({
      '.gitignore': 'dist\nbuild\nout',
      'src/main.js': code,
      'vite.config.js': "export default { outDir: 'dist' }",
      ...empty('dist/index.html', 'client/build/index.html', 'out/report.csv'),
    })
    expect(sentOf(await scan(layout, { script: 'node src/main.js' }))).toEqual([
      ...built,
      'src/main.js',
      'vite.config.js',
    ])
  })

  test("gets a warning that names each file with the project's own path", async () => {
    const layout = layoutOf({ '.gitignore': 'dist' })
    layout.write({
      'dist/main.js': `open(${JSON.stringify(join(layout.folder, 'sessions'))})`,
      'dist/url.js': `new URL('${pathToFileURL(layout.folder).href}/client/')`,
      'dist/other.js': `open(${JSON.stringify(`${layout.folder}-other/a`)})`,
    })
    await scan(layout, { script: 'node dist/main.js' })
    expect(layout.warnings).toEqual([expect.stringContaining('in dist/main.js, dist/url.js. ')])
  })

  test('that has its own packages gets only those that its code or a script loads, and never its builder', async () => {
    const layout = layoutOf({
      'package.json': {
        scripts: { build: 'nuxt build' },
        dependencies: listing('nuxt', 'vue', 'icons', 'pretty', 'pg'),
      },
      '.gitignore': '.output',
      '.output/server/index.mjs': "import 'vue'; log({ name: 'nuxt', transport: 'pretty' })",
      'scripts/seed.js': "require('pg'); require('nuxt')",
      ...packageAt('.output/server/node_modules/vue', '1'),
      ...packageAt('node_modules/nuxt', '1', { bin: { nuxt: 'index.js' } }),
      ...Object.assign({}, ...['vue', 'icons', 'pretty', 'pg'].map((name) => packageAt(`node_modules/${name}`, '1'))),
    })
    const sent = async (script: string): Promise<string[]> =>
      (await scan(layout, { script })).packages.map(({ name }) => name).toSorted()
    expect(await sent('node .output/server/index.mjs')).toEqual(['pg', 'pretty'])
    expect(await sent('node scripts/seed.js && node .output/server/index.mjs')).toEqual([
      'icons',
      'pg',
      'pretty',
      'vue',
    ])
    expect(await sent('nuxt start')).toContain('nuxt')
  })

  const next = {
    'package.json': { dependencies: listing('next') },
    '.gitignore': '.next',
    ...packageAt('node_modules/next', '1', { bin: { next: 'index.js' } }),
    ...packageAt('node_modules/pg', '1'),
    ...empty('.next/[externals]_node:fs._.js', '.next/cache/a', '.next/dev/a'),
    ...empty('.next/standalone/server.js', '.next/standalone/.env', '.next/standalone/node_modules/a/ca.pem'),
    ...empty('.next/standalone/node_modules/.cache/greenroom/library-1'),
    '.next/node_modules/pg-1f': '-> ../../node_modules/pg',
  }

  test.each(['next start', 'node custom.js'])(
    'of Next.js is sent for %s, with its links and no cache',
    async (script) => {
      const version = await scan(layoutOf(next), { script })
      expect(sentOf(version)).toEqual(['.next/[externals]_node:fs._.js'])
      expect(linksIn(version)).toMatchObject({ '.next/node_modules/pg-1f': 'node_modules/pg' })
    },
  )

  test('of Next.js brings TypeScript only for next.config.ts', async () => {
    const layout = layoutOf({ ...next, ...packageAt('node_modules/typescript', '1') })
    expect(packagePathsOf(await scan(layout))).not.toContain('node_modules/typescript')
    layout.write(empty('next.config.ts'))
    expect(packagePathsOf(await scan(layout))).toContain('node_modules/typescript')
  })

  test('that stands alone is sent with its own packages, and needs no others', async () => {
    const json = { ...next['package.json'], greenroom: { include: ['!node_modules'] } }
    const version = await scan(layoutOf({ ...next, 'package.json': json }), {
      script: 'node .next/standalone/server.js',
    })
    expect(version.packages).toEqual([])
    expect(sentOf(version)).toEqual(['.next/standalone/node_modules/a/ca.pem', '.next/standalone/server.js'])
  })

  test.each(['./made/client.js', '@/made/client'])(
    'is sent if code imports it as %s, but not for a test or as JSON',
    async (specifier) => {
      const layout = layoutOf({
        '.gitignore': 'made\nfixtures\nlocal.json',
        'tsconfig.json': '\uFEFF{ // aliases\r\n "compilerOptions": { "paths": { "@/*": ["./src/*"], } } }',
        'src/db.ts': `import '${specifier}'; import './local.json'`,
        'src/db.test.ts': "import './fixtures/a.ts'",
        ...empty('src/made/client.ts', 'src/made/engine.wasm', 'src/local.json', 'src/fixtures/a.ts'),
      })
      const version = await scan(layout)
      expect(version.buildOutput).toEqual(['src/made'])
      expect(reasonsIn(version)).toEqual({ 'src/fixtures': 'ignored', 'src/local.json': 'ignored' })
      expect(layout.warnings).toEqual([expect.stringContaining('local.json, which git ignores')])
    },
  )
})

describe('packages', () => {
  const development = ['@types/node', 'base', 'dotenv', 'eslint', 'prisma', 'shapes', 'tsx', 'typescript', 'vite']
  const tools: Files = Object.assign(
    {
      'package.json': { dependencies: listing('web'), devDependencies: listing(...development) },
      'tsconfig.json': { extends: 'base/tsconfig.json' },
      'main.ts': "import type { A } from 'shapes'",
      'prisma.config.ts': "import 'dotenv/config'",
      'eslint.config.js': "import 'eslint'",
    },
    ...development.map((name) => packageAt(`node_modules/${name}`, '1', { name, bin: 'index.js' })),
    packageAt('node_modules/typescript', '1', { bin: { tsc: 'index.js' } }),
    packageAt('node_modules/web', '1', { peerDependenciesMeta: { prisma: { optional: true } } }),
  )

  test.each([
    ['node main.ts eslint', []],
    ['tsx main.ts', ['base', 'tsx']],
    ['./node_modules/.bin/tsx main.ts', ['base', 'tsx']],
    ['node --import=tsx -r dotenv/config main.ts', ['base', 'dotenv', 'tsx']],
    ['npx prisma migrate deploy && node main.ts', ['base', 'dotenv', 'prisma']],
    ['tsc && node main.js', ['@types/node', 'base', 'dotenv', 'shapes', 'typescript']],
    ['vite build && node main.js', development],
  ])('%s adds the development packages %j', async (script, names) => {
    const version = await scan(layoutOf(tools), { script })
    expect(version.packages.map(({ name }) => name).toSorted()).toEqual([...names, 'web'])
  })

  test('a listed dependency that is not installed fails the scan', async () => {
    const json = { dependencies: listing('a', 'greenroom'), optionalDependencies: listing('b') }
    await expect(scan(layoutOf({ 'package.json': json, 'pnpm-lock.yaml': '' }))).rejects.toThrow(
      /on 'a', which is not installed.*pnpm install/,
    )
  })

  test('an installed greenroom is sent, and a linked one is not', async () => {
    const app = { 'package.json': { dependencies: listing('greenroom') } }
    const installed = layoutOf({ ...app, ...packageAt('node_modules/greenroom', '1', { name: 'greenroom' }) })
    expect(packagePathsOf(await scan(installed))).toEqual(['node_modules/greenroom'])
    const linked = layoutOf({
      ...app,
      ...packageAt('../checkout', '1', { name: 'greenroom' }),
      'node_modules/greenroom': '-> ../../checkout',
    })
    expect(ownPathsOf(await scan(linked))).toEqual(['package.json'])
  })

  test("greenroom's manual stays behind, and the docs of other packages do not", async () => {
    const layout = layoutOf({
      'package.json': { dependencies: listing('greenroom', 'a') },
      ...packageAt('node_modules/greenroom', '1', { name: 'greenroom' }),
      'node_modules/greenroom/docs/README.md': '',
      'node_modules/greenroom/examples/scene.ts': '',
      'node_modules/greenroom/dist/docs/kept.js': '',
      ...packageAt('node_modules/a', '1'),
      'node_modules/a/docs/README.md': '',
    })
    const { packages } = await scan(layout)
    expect(Object.fromEntries(packages.map(({ name, files }) => [name, files]))).toEqual({ a: 3, greenroom: 3 })
  })

  test.each(['apps/site', ''])(
    "a workspace's folder %j brings siblings with their output and packages",
    async (below) => {
      const version = await scan(
        layoutOf({
          '.gitignore': 'dist',
          'pnpm-workspace.yaml': "packages:\r\n  - 'apps/*' # sites\r\nother:\r\n  - x\r\n",
          'apps/site/package.json': { dependencies: listing('lib') },
          'apps/site/node_modules/lib': '-> ../../../lib',
          'lib/package.json': {
            exports: { './*': './dist/*.js' },
            dependencies: listing('a'),
            greenroom: { include: ['!notes'] },
          },
          ...empty('lib/dist/x.js', 'lib/notes', 'node_modules/.pnpm/a@1/node_modules/.made/x.js'),
          'lib/node_modules/a': '-> ../../node_modules/.pnpm/a@1/node_modules/a',
          'node_modules/.pnpm/node_modules/a': '-> ../a@1/node_modules/a',
          ...packageAt('node_modules/.pnpm/a@1/node_modules/a', '1', { name: 'a', bin: 'index.js' }),
        }),
        { below },
      )
      expect(version.entries).toEqual([join(below, 'package.json')])
      expect(sentOf(version).filter((path) => path.startsWith('lib'))).toEqual(['lib/dist/x.js'])
      expect(version.packages.map(({ name }) => name)).toEqual(['a', '.made'])
      expect(Object.keys(linksIn(version))).toEqual(
        expect.arrayContaining([
          'apps/site/node_modules/lib',
          'lib/node_modules/.bin/a',
          'node_modules/.pnpm/node_modules/a',
        ]),
      )
    },
  )
})
