import { chmodSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { ownPlatform } from '../../../../features/code/format/platform.ts'
import { eventually } from '../../../support/eventually.ts'
import {
  contentOf,
  type Files,
  type Layout,
  layoutOf,
  moveToHost,
  ownPathsOf,
  packageAt,
  packagePathsOf,
} from './support/layouts.ts'

const OTHER = { os: 'linux', cpu: 's390x', libc: 'glibc' }
const KEY = `-----BEGIN PRIVATE KEY-----\n${'A'.repeat(64)}\n`
const including = (...include: string[]): Files => ({ 'main.ts': '', 'package.json': { greenroom: { include } } })
const refusal = (text: string, code = 'INVALID_ARGUMENT'): object => ({ code, message: expect.stringContaining(text) })

/** What an entry exports on a host that cannot see the project. */
async function resultOf(layout: Layout, entry: string): Promise<unknown> {
  return createRequire(import.meta.url)(await moveToHost(layout, await layout.scan(undefined, entry)))
}

describe('layouts', () => {
  const workspace = {
    'app/package.json': {},
    'app/main.js': "module.exports = [require('a'), require('alias'), require('@my/lib')]",
    'lib/package.json': { exports: './dist/index.js' },
    'lib/dist/package.json': {},
    'lib/dist/index.js': "module.exports = require('b')",
  }

  test("a workspace runs from npm's layout, with nested versions and an alias", async () => {
    const layout = layoutOf({
      ...workspace,
      'node_modules/@my/lib': '-> ../../lib',
      ...packageAt('node_modules/a', 'a1', { dependencies: { b: '2' }, devDependencies: { unused: '1' } }),
      ...packageAt('node_modules/a/node_modules/b', 'b2'),
      ...packageAt('node_modules/alias', 'b1', { name: 'b' }),
      ...packageAt('lib/node_modules/b', 'b3'),
      ...packageAt('node_modules/unused', '1'),
    })
    expect(packagePathsOf(await layout.scan(undefined, 'app/main.js'))).not.toContain('node_modules/unused')
    expect(await resultOf(layout, 'app/main.js')).toEqual(['a1>b2', 'b1', 'b3'])
  })

  test('pg is shipped without an import if dependencies lists it', async () => {
    const shipped = async (field: string): Promise<unknown> => {
      const files = { 'main.js': '', 'package.json': { [field]: { pg: '8' } }, ...packageAt('node_modules/pg', '8') }
      return packagePathsOf(await layoutOf(files).scan(undefined, 'main.js'))
    }
    expect(await shipped('dependencies')).toEqual(['node_modules/pg'])
    expect(await shipped('devDependencies')).toEqual([])
  })

  const pnpm = {
    ...workspace,
    'app/node_modules/@my/lib': '-> ../../../lib',
    'app/node_modules/a': '-> ../../node_modules/.pnpm/a@1/node_modules/a',
    'app/node_modules/alias': '-> ../../node_modules/.pnpm/b@2/node_modules/b',
    'lib/node_modules/b': '-> ../../node_modules/.pnpm/b@2/node_modules/b',
    'node_modules/.pnpm/a@1/node_modules/b': '-> ../../b@2/node_modules/b',
    ...packageAt('node_modules/.pnpm/a@1/node_modules/a', 'a1', { dependencies: { b: '2' } }),
    ...packageAt('node_modules/.pnpm/b@2/node_modules/b', 'b2'),
  }

  test("a workspace runs from pnpm's layout", async () => {
    expect(await resultOf(layoutOf(pnpm), 'app/main.js')).toEqual(['a1>b2', 'b2', 'b2'])
  })

  test('an entry may lie in a package', async () => {
    expect(await resultOf(layoutOf(pnpm), 'app/node_modules/a/index.js')).toBe('a1>b2')
  })

  test('imports lead through linked folders, linked files and relative paths into packages', async () => {
    const layout = layoutOf({
      ...pnpm,
      'app/main.js':
        "module.exports = [require('./shared/x'), require('./y.json'), require('./node_modules/a/index.js')]",
      'app/shared': '-> ../../outside',
      'app/y.json': '-> ../../y.json',
      '../outside/x.js': 'module.exports = 1',
      '../y.json': '2',
    })
    expect(await resultOf(layout, 'app/main.js')).toEqual([1, 2, 'a1>b2'])
  })

  test('peer and optional dependencies are sent if they are installed, and greenroom never', async () => {
    const version = await layoutOf({
      'main.ts': "import 'a'; import 'greenroom'; import 'greenroom/testing'; import 'greenroom/observe'",
      ...packageAt('node_modules/a', '1', {
        peerDependencies: { peer: '1', greenroom: '1' },
        optionalDependencies: { extra: '1', absent: '1' },
      }),
      ...packageAt('node_modules/peer', '1', { dependencies: { a: '1' } }),
      ...packageAt('node_modules/extra', '1'),
      ...packageAt('../checkout', '1', { name: 'greenroom' }),
      'node_modules/greenroom': '-> ../../checkout',
    }).scan()
    expect(packagePathsOf(version)).toEqual(['node_modules/a', 'node_modules/extra', 'node_modules/peer'])
    expect(ownPathsOf(version)).toEqual(['main.ts', 'package.json'])
  })

  test("a relative import of greenroom's sources reaches the host's copy", async () => {
    const layout = layoutOf({
      'package.json': { name: 'greenroom', type: 'module' },
      'index.ts': "export { copy } from './node/copy.ts'",
      'node/copy.ts': "export const copy = 'sender'",
      'test/main.js': "export { copy } from '../index.ts'",
      '../host/index.ts': "export const copy = 'host'",
      '../store/node_modules/greenroom': '-> ../../host',
    })
    expect(await resultOf(layout, 'test/main.js')).toMatchObject({ copy: 'host' })
  })

  test('a source map is sent with the sources that it does not hold', async () => {
    const version = await layoutOf({
      'dist/a.js': "import './b.js'\r\n//# sourceMappingURL=a.js.map\r\n",
      'dist/a.js.map': { sources: ['../src/a.ts'] },
      'dist/b.js': '//# sourceMappingURL=b.js.map',
      'dist/b.js.map': { sources: ['../src/b.ts'], sourcesContent: [''] },
      'src/a.ts': "import './b.ts'",
      'src/b.ts': '',
    }).scan(undefined, 'dist/a.js')
    expect(ownPathsOf(version)).toEqual([
      'dist/a.js',
      'dist/a.js.map',
      'dist/b.js',
      'dist/b.js.map',
      'package.json',
      'src/a.ts',
    ])
    expect(version.dataFiles).toEqual([])
  })

  test.each<[string, Files, string]>([
    ['a missing entry', {}, 'there is no such file'],
    ['a colon in a name', { ...including('data'), 'data/12:00.csv': '' }, "'data/12:00.csv' has a"],
    ['names that differ by case', { ...including('data'), 'data/a': '', 'data/A': '' }, 'rename one'],
    ['a bad name in a package', { 'main.ts': "import 'a'", 'node_modules/a/x:y': '' }, 'greenroom.hostPackages'],
    ['an absolute import', { 'main.ts': `import '${process.execPath}'` }, 'Use a relative path'],
    [
      'a link to a file with imports',
      { 'main.ts': "import './a.ts'", 'a.ts': '-> b/a.ts', 'b/a.ts': "import './c.ts'", 'b/c.ts': '' },
      'link its folder',
    ],
    [
      'a package that needs a sibling',
      {
        'main.ts': "import 'a'",
        ...packageAt('node_modules/a', '1', { dependencies: { lib: '1' } }),
        'node_modules/lib': '-> ../lib',
        'lib/index.js': '',
      },
      "install a packed copy of 'lib'",
    ],
    [
      'a misspelt field',
      { 'main.ts': '', 'package.json': { greenroom: { includes: [] } } },
      'greenroom.includes is unknown',
    ],
    ['an absolute pattern', including('/data/**'), 'give a path relative'],
  ])('%s is refused at the sender', async (_, files, text) => {
    await expect(layoutOf(files).scan()).rejects.toMatchObject(refusal(text))
  })
})

describe('greenroom.include', () => {
  const files = {
    'data/a.csv': '',
    'data/[id].csv': '',
    'data/raw/b.bin': '',
    'data/.DS_Store': '',
    'data/node_modules/x/c.csv': '',
  }

  test.each([
    [['data/**'], ['data/[id].csv', 'data/a.csv', 'data/raw/b.bin']],
    [
      ['.\\data\\', '!data/raw'],
      ['data/[id].csv', 'data/a.csv'],
    ],
    [['**/*.{csv,txt}'], ['data/[id].csv', 'data/a.csv']],
    [
      ['data/[id].csv', 'data/.DS_Store'],
      ['data/.DS_Store', 'data/[id].csv'],
    ],
  ])('%j sends %j', async (include, sent) => {
    expect((await layoutOf({ ...files, ...including(...include) }).scan()).dataFiles).toEqual(sent)
  })

  test('sends what an included file imports, a named package, and linked folders once', async () => {
    const layout = layoutOf({
      ...including('worker.ts', 'node_modules/plugin', 'data', 'typo/*'),
      'worker.ts': "import './helper.ts'",
      'helper.ts': '',
      'data/more': '-> ../more',
      'more/a.csv': '',
      'more/back': '-> ../data',
      ...packageAt('node_modules/plugin', '1'),
    })
    const version = await layout.scan()
    expect(ownPathsOf(version)).toEqual(['helper.ts', 'main.ts', 'more/a.csv', 'package.json', 'worker.ts'])
    expect(packagePathsOf(version)).toEqual(['node_modules/plugin'])
    expect(layout.warnings).toEqual([expect.stringContaining("'typo/*', which matches no file")])
  })
})

describe('secrets', () => {
  test.each<[string, Files]>([
    ['a wildcard', { ...including('.env*'), '.env.local': '' }],
    ['a folder', { ...including('tls'), 'tls/Server.PEM': '' }],
    ['an import', { 'main.ts': "import './account.json'", 'account.json': { key: KEY } }],
    ['a named link', { ...including('settings'), settings: '-> .env', '.env': '' }],
    ['a linked folder', { ...including('data/**'), 'data/keys': '-> ../.ssh', '.ssh/work': '' }],
    ['a source map comment', { 'main.ts': '//# sourceMappingURL=.npmrc', '.npmrc': '' }],
    ['a file in UTF-16', { ...including('*.txt'), 'a.txt': Buffer.from(`\uFEFF${KEY}`, 'utf16le') }],
    ['the middle of a large file', { ...including('*.txt'), 'a.txt': ' '.repeat(256 * 1_024 - 30) + KEY }],
  ])('one that is reached by %s fails the scan', async (_, files) => {
    await expect(layoutOf(files).scan()).rejects.toMatchObject(refusal('is not shipped, because it'))
  })

  // Security: Get a secret file shipped by accident
  test('one is sent only if include names it, as the error says', async () => {
    const layout = layoutOf({ ...including('tls/*'), 'tls/a.key': KEY })
    await expect(layout.scan()).rejects.toMatchObject(refusal("add 'tls/a.key' to greenroom.include"))
    layout.write(including('tls/*', './tls/a.key'))
    expect((await layout.scan()).dataFiles).toEqual(['tls/a.key'])
  })

  test('reading .env or parsing keys is no reason to send or to refuse', async () => {
    const main = "readFileSync(new URL('.env', import.meta.url), 'utf8').startsWith('-----BEGIN PRIVATE KEY-----')"
    expect(ownPathsOf(await layoutOf({ 'main.ts': main, '.env': '' }).scan())).toEqual(['main.ts', 'package.json'])
  })
})

describe('platforms', () => {
  const { os, cpu } = ownPlatform()
  const here = `img-${os}-${cpu}`
  const builds = { [here]: '1.0.0', 'img-linux-s390x': '1.0.0', 'img-linuxmusl-s390x': '1.0.0' }
  const native = {
    'main.ts': "import 'img'",
    ...packageAt('node_modules/img', '1', { optionalDependencies: builds }),
    ...packageAt(`node_modules/${here}`, '1', { os: [os], cpu: [cpu] }),
  }

  test('a missing build is refused with the command that installs it, and then only that build is sent', async () => {
    const layout = layoutOf(native)
    const project = layout.open()
    const version = (): ReturnType<Layout['scan']> => project.version([join(layout.folder, 'main.ts')], OTHER)
    await expect(version()).rejects.toMatchObject(
      refusal('npm install --no-save --force img-linux-s390x@1.0.0 (', 'WRONG_PLATFORM'),
    )
    layout.write(packageAt('node_modules/img-linux-s390x', '1', { cpu: ['s390x'], libc: ['glibc'] }))
    layout.write(packageAt('node_modules/img-linuxmusl-s390x', '1', { cpu: ['s390x'], libc: ['musl'] }))
    expect(packagePathsOf(await version())).toEqual(['node_modules/img', 'node_modules/img-linux-s390x'])
    expect((await version()).manifests.map(({ manifest }) => manifest.platform)).toEqual([OTHER, OTHER])
  })

  test('a platform without any build is refused', async () => {
    await expect(layoutOf(native).scan({ os: 'aix', cpu: 'ppc64' })).rejects.toMatchObject(
      refusal("'img' has no build", 'WRONG_PLATFORM'),
    )
  })

  test('an optional extra for this platform is left out', async () => {
    const version = await layoutOf({
      'main.ts': "import 'watch'",
      ...packageAt('node_modules/watch', '1', { optionalDependencies: { events: '1' } }),
      ...packageAt('node_modules/events', '1', { cpu: ['!s390x'] }),
    }).scan(OTHER)
    expect(packagePathsOf(version)).toEqual(['node_modules/watch'])
    expect(version.manifests[0]!.manifest.platform).toBeUndefined()
  })

  test('a locally compiled addon goes only to this platform, unless it is taken from the host', async () => {
    const layout = layoutOf({
      'main.ts': "import 'orm'; import 'sql'",
      ...packageAt('node_modules/orm', '1', { dependencies: { sql: '2' } }),
      ...packageAt('node_modules/sql', '2.1.0'),
      'node_modules/sql/build/Release/sql.node': '',
    })
    expect((await layout.scan()).manifests[1]!.manifest.platform).toEqual(ownPlatform())
    await expect(layout.scan(OTHER)).rejects.toMatchObject(refusal("install 'sql' in the host's", 'WRONG_PLATFORM'))
    layout.write({ 'package.json': { greenroom: { hostPackages: ['sql'] } } })
    const version = await layout.scan(OTHER)
    const fromHost = [{ path: 'node_modules/sql', name: 'sql', version: '2.1.0' }]
    expect(packagePathsOf(version)).toEqual(['node_modules/orm'])
    expect(version.manifests.map(({ manifest }) => manifest.hostPackages)).toEqual([fromHost, fromHost])
  })
})

describe('versions', () => {
  const files = { 'main.ts': "import 'a'; import './b.ts'", 'b.ts': 'old', ...packageAt('node_modules/a', '1') }

  test('equal projects have one version, and an edit leaves the packages alone', async () => {
    const layout = layoutOf(files)
    const first = await layout.scan()
    expect((await layoutOf(Object.fromEntries(Object.entries(files).toReversed())).scan()).id).toBe(first.id)
    layout.write({ 'b.ts': 'new' })
    const second = await layout.scan()
    expect(second.id).not.toBe(first.id)
    expect(second.manifests[0]!.id).toBe(first.manifests[0]!.id)
  })

  test('an executable file stays executable', async () => {
    const layout = layoutOf(files)
    for (const file of ['b.ts', 'node_modules/a/index.js']) chmodSync(join(layout.folder, file), 0o755)
    const all = (await layout.scan()).manifests.flatMap(({ manifest }) => manifest.files)
    expect(all.filter(({ executable }) => executable).map(({ path }) => path)).toEqual([
      'node_modules/a/index.js',
      'b.ts',
    ])
  })

  test('own files keep the content of their first use, also for other entries and platforms', async () => {
    const large = Buffer.alloc(700_000, 'abcdefg')
    const layout = layoutOf({ ...files, 'large.json': large, 'other.ts': "import './b.ts'; import './large.json'" })
    const project = layout.open()
    const first = await project.version([join(layout.folder, 'main.ts')], ownPlatform())
    layout.write({ 'b.ts': 'new' })
    rmSync(join(layout.folder, 'main.ts'))
    const [again, other] = await Promise.all(
      ['main.ts', 'other.ts'].map((entry) => project.version([join(layout.folder, entry)], OTHER)),
    )
    expect(again!.id).toBe(first.id)
    expect(String(await contentOf(other!, 'b.ts'))).toBe('old')
    expect((await contentOf(other!, 'large.json')).equals(large)).toBe(true)
  })

  test('reading a package fails once its content has changed, but not after the same was installed again', async () => {
    const layout = layoutOf(files)
    const version = await layout.scan()
    layout.write(packageAt('node_modules/a', '1'))
    expect(String(await contentOf(version, 'node_modules/a/index.js'))).toContain("'1'")
    layout.write(packageAt('node_modules/a', '2'))
    await expect(contentOf(version, 'node_modules/a/index.js')).rejects.toMatchObject(
      refusal('has changed', 'CODE_UNAVAILABLE'),
    )
  })

  test('the cache is reused, and a stale, damaged or unusable one changes no version', async () => {
    const layout = layoutOf(files)
    const cached = (): string[] => readdirSync(layout.cacheFolder).map((name) => join(layout.cacheFolder, name))
    const { id, manifests } = await layout.scan()
    const { hash } = manifests[0]!.manifest.files[0]!
    await eventually('the hashes are cached', async () => {
      await layout.scan()
      return cached().some((file) => readFileSync(file, 'utf8').includes(hash))
    })
    const times = cached().map((file) => statSync(file).mtimeMs)
    expect((await Promise.all([layout.scan(), layout.scan()])).map((each) => each.id)).toEqual([id, id])
    expect(cached().map((file) => statSync(file).mtimeMs)).toEqual(times)

    for (const file of cached()) writeFileSync(file, readFileSync(file, 'utf8').replace(hash, '0'.repeat(64)))
    expect((await layout.scan()).id).toBe(id)
    // The size and the time of modification stay the same.
    layout.write(packageAt('node_modules/a', '2'))
    const changed = (await layout.scan()).id
    expect(changed).not.toBe(id)
    rmSync(layout.cacheFolder, { recursive: true })
    writeFileSync(layout.cacheFolder, '')
    expect((await layout.scan()).id).toBe(changed)
  })

  test('closing ends a scan and later reads, and leaves no copy', async () => {
    const layout = layoutOf(files)
    const project = layout.open()
    const version = await project.version([join(layout.folder, 'main.ts')], ownPlatform())
    const running = project.version([join(layout.folder, 'b.ts')], ownPlatform())
    await project.close()
    await expect(running).rejects.toMatchObject({ code: 'CODE_UNAVAILABLE' })
    await expect(contentOf(version, 'b.ts')).rejects.toMatchObject({ code: 'CODE_UNAVAILABLE' })
    expect(readdirSync(layout.cacheFolder).filter((name) => name.includes('snapshot'))).toEqual([])
  })
})
