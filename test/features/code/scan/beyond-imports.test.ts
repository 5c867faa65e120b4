import { createRequire } from 'node:module'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { ownPlatform } from '../../../../features/code/format/platform.ts'
import { showLeftOut } from '../../../../features/code/progress.ts'
import {
  type Files,
  layoutOf,
  linksIn,
  moveToHost,
  ownPathsOf,
  packageAt,
  packagePathsOf,
  reasonsIn,
} from './support/layouts.ts'

const opening = (...urls: string[]): string => urls.map((url) => `use(new URL('${url}', import.meta.url))`).join('\n')

describe('a literal URL', () => {
  test("sends a template, and a worker with the worker's imports", async () => {
    const files = {
      'main.ts': opening('a%20b.txt?raw', './w.ts'),
      'a b.txt': '',
      'w.ts': "import './x.ts'",
      'x.ts': '',
    }
    expect(ownPathsOf(await layoutOf(files).scan())).toEqual(['a b.txt', 'main.ts', 'package.json', 'w.ts', 'x.ts'])
  })

  test('sends the assets of ignored build output', async () => {
    const layout = layoutOf({ '.gitignore': 'dist', 'dist/main.js': opening('a.txt'), 'dist/a.txt': '' })
    expect((await layout.scan(undefined, 'dist/main.js')).dataFiles).toEqual(['dist/a.txt'])
  })

  test.each<[string, string, Files]>([
    ['.env', 'secret', { '.env': '' }],
    ['key.txt', 'secret', { 'key.txt': `-----BEGIN PRIVATE KEY-----\n${'A'.repeat(64)}` }],
    ['local.json', 'ignored', { 'local.json': '', '.gitignore': 'local.*' }],
    ['shop.db', 'not imported', { 'shop.db': '' }],
    ['state', 'not imported', { state: 'SQLite format 3\0' }],
    ['model.bin', 'not imported', { 'model.bin': Buffer.alloc(17 * 1_024 ** 2) }],
    ['uploads', 'not imported', { 'uploads/a': '' }],
    ['../beside.txt', 'not imported', { '../beside.txt': '' }],
    ['./12:00.txt', 'not imported', { '12:00.txt': '' }],
    ['w.ts', 'not imported', { 'w.ts': "import './a.pem'", 'a.pem': '' }],
    ['a.txt', 'excluded', { 'a.txt': '', 'package.json': { greenroom: { include: ['!a.txt'] } } }],
  ])('names %s as %s, and neither sends it nor fails', async (url, why, files) => {
    const version = await layoutOf({ 'main.ts': opening(url), ...files }).scan()
    expect(ownPathsOf(version)).toEqual(['main.ts', 'package.json'])
    expect(reasonsIn(version)).toEqual({ [url.replace(/^\.\//, '')]: why })
  })

  test('is passed over if it is a base, missing, written to or included', async () => {
    const version = await layoutOf({
      'package.json': { greenroom: { include: ['data'] } },
      'main.ts': `${opening('.', '..', 'gone', 'data/')}; fs.writeFileSync(new URL('out.txt', import.meta.url), '')`,
      'out.txt': '',
      'data/a': '',
    }).scan()
    expect(version).toMatchObject({ dataFiles: ['data/a'], leftOut: [] })
  })

  test('never sends a file of variables', async () => {
    const layout = layoutOf({ 'main.ts': opening('prod.txt'), 'prod.txt': '' })
    const version = await layout
      .open()
      .version([join(layout.folder, 'main.ts')], ownPlatform(), [join(layout.folder, 'prod.txt')])
    expect(version).toMatchObject({ dataFiles: [], leftOut: [{ path: 'prod.txt', why: 'secret' }] })
  })
})

describe('a package', () => {
  test('brings its commands and its generated folder, but not those of others', async () => {
    const version = await layoutOf({
      'main.ts': "import 'db'",
      ...packageAt('node_modules/db', '1', { bin: { db: 'index.js', 'db:seed': 'index.js', gone: 'gone.js' } }),
      'node_modules/db/index.js': "require('.models')",
      'node_modules/.models/index.js': '',
      'node_modules/.other/index.js': '',
    }).scan()
    expect(packagePathsOf(version)).toEqual(['node_modules/.models', 'node_modules/db'])
    expect(linksIn(version)).toEqual({
      'node_modules/db': 'node_modules/db',
      'node_modules/.bin/db': 'node_modules/db/index.js',
    })
    expect(version.manifests[0]!.manifest.files.find(({ executable }) => executable)?.path).toBe(
      'node_modules/db/index.js',
    )
  })

  test("finds another that it does not declare, in pnpm's layout", async () => {
    const layout = layoutOf({
      'package.json': { greenroom: { include: ['node_modules/view'] } },
      'main.js': "module.exports = require('web')('view')",
      'node_modules/web': '-> .pnpm/web@1/node_modules/web',
      'node_modules/view': '-> .pnpm/view@1/node_modules/view',
      'node_modules/.pnpm/web@1/node_modules/web/index.js': 'module.exports = (name) => require(name)',
      ...packageAt('node_modules/.pnpm/view@1/node_modules/view', 'view1'),
    })
    const entry = await moveToHost(layout, await layout.scan(undefined, 'main.js'))
    expect(createRequire(import.meta.url)(entry)).toBe('view1')
  })

  test('is named if it stays behind as a development tool or for lack of an import, until include sends it', async () => {
    const json = { dependencies: { db: '1', view: '1' }, devDependencies: { studio: '1' } }
    const layout = layoutOf({
      'package.json': json,
      'main.ts': "import 'db'",
      ...packageAt('node_modules/db', '1', { peerDependenciesMeta: { studio: { optional: true } } }),
      ...packageAt('node_modules/studio', '1'),
      ...packageAt('node_modules/view', '1'),
    })
    const version = await layout.scan()
    expect(packagePathsOf(version)).toEqual(['node_modules/db'])
    expect(showLeftOut(version)).toEqual([expect.stringContaining(': view.'), expect.stringContaining(': studio.')])
    layout.write({ 'package.json': { ...json, greenroom: { include: ['node_modules/studio', 'node_modules/view'] } } })
    expect(showLeftOut(await layout.scan())).toEqual([])
  })
})
