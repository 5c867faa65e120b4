import { randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { CopySpec } from '../../../../features/code/copies/copy-spec.ts'
import { treeFolder } from '../../../../features/code/cache/layout.ts'
import { explainBootFailure, userPaths } from '../../../../features/code/user-paths.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { type Contents, StoreHost, versionOf } from '../cache/support/store-host.ts'

const ZOD = 'node_modules/zod/index.js'
const PACKAGES = { [ZOD]: 'zod', 'node_modules/zod/run.sh': 'run' }
const links = ['zod', 'alias'].map((one) => ({
  path: `node_modules/${one}`,
  target: 'node_modules/zod',
  inPackages: true as const,
}))
const fileLinks = [{ path: 'node_modules/.bin/zod', target: 'node_modules/zod/run.sh', inPackages: true as const }]

let host: StoreHost
let name: string
beforeAll(async () => {
  host = await StoreHost.start()
})
beforeEach(() => {
  name = `Café/${randomUUID()}`
})
afterAll(async () => await host[Symbol.asyncDispose]())

async function send(own: Contents = {}, persist: string[] = [], root = ''): Promise<CopySpec> {
  const version = versionOf({ 'app.js': randomUUID(), ...own }, PACKAGES, { links, fileLinks, folders: ['tmp'] })
  await host.send(version)
  return { name, version: version.id, root, persist }
}

async function start(...args: Parameters<typeof send>): Promise<CopySpec> {
  const spec = await send(...args)
  await host.store.copies.prepare(spec)
  return spec
}

/** Returns what the user is told. @param meanwhile runs while both copies are in use */
async function rollOut(old: CopySpec, next: CopySpec, meanwhile?: () => void): Promise<string> {
  const { copies } = host.store
  await copies.prepare(next, old)
  meanwhile?.()
  return [...(await copies.leftBehind(old, next)), ...(await copies.keepOnly(name, [next, old]))].join('\n')
}

const at = (spec: CopySpec, path: string): string => join(host.store.copies.folderOf(spec), spec.root, path)
const read = (spec: CopySpec, path: string): string => fs.readFileSync(at(spec, path), 'utf8')
const folderIn = (said: string): string => /stays? in (.*?) until/.exec(said)![1]!

function write(spec: CopySpec, path: string, text = 'written'): void {
  fs.mkdirSync(dirname(at(spec, path)), { recursive: true })
  fs.writeFileSync(at(spec, path), text)
}

describe('assets', () => {
  test("come from the other versions, never replace the version's own, and are not left behind", async () => {
    const oldest = await send(
      { 'web/assets/a.js': 'a', 'web/assets/same.js': 'oldest', 'web/secret.js': '' },
      [],
      'web',
    )
    const old = await start({ 'assets/deep/b.js': 'b', 'assets/same.js': 'old', 'assets/own.js': 'old' })
    const next = await send({ 'assets/own.js': 'next' })
    await rollOut(old, next)
    for (let time = 0; time < 2; time++) {
      const kept = await host.store.copies.keepAssets(next, ['assets'], [next, old, oldest])
      expect(kept.toSorted()).toEqual(['assets/a.js', 'assets/deep/b.js', 'assets/same.js'])
    }
    expect(['a', 'deep/b', 'same', 'own'].map((one) => read(next, `assets/${one}.js`))).toEqual([
      'a',
      'b',
      'old',
      'next',
    ])
    expect(await rollOut(next, await send())).toBe('')
  })

  test.each([
    [['dist/index.html', 'dist/assets/index-BqXfKkza.js'], ['dist/assets']],
    [
      ['b/_app/version.json', 'b/_app/immutable/chunks/c8x7k2q9.js', 'b/_app/immutable/entry/app.D4x_a-1b.js'],
      ['b/_app/immutable'],
    ],
    [['build/server/chunks/0-Bx12kq9Z.js', 'src/UserList.js', 'src/database.js', 'migrations/20240101_users.js'], []],
  ])('that vanish with %j are found in %j', async (paths, folders) => {
    const old = await start(Object.fromEntries(paths.map((path) => [path, ''])))
    expect(await host.store.copies.vanishingAssets(old, await start())).toEqual(folders)
  })
})

describe('a working copy', () => {
  test('takes any write without harm to the store, and keeps it over a restart', async () => {
    const spec = await send()
    await Promise.all([host.store.copies.prepare(spec), host.store.copies.prepare(spec)])
    for (const path of ['app.js', ZOD, 'new']) write(spec, path)
    await host.open()
    await host.store.check(spec.version)
    await host.store.copies.prepare(spec)
    for (const path of ['app.js', 'node_modules/alias/index.js', 'new']) expect(read(spec, path)).toBe('written')
    expect(fs.statSync(at(spec, 'node_modules/zod/run.sh')).mode & 0o700).toBe(0o700)
    expect(fs.realpathSync(at(spec, 'node_modules/.bin/zod'))).toBe(at(spec, 'node_modules/zod/run.sh'))
    expect(fs.readdirSync(at(spec, 'tmp'))).toEqual([])
    expect(fs.realpathSync(at(spec, '../../node_modules/greenroom'))).toBe(process.cwd())
  })

  test('gets removed files back from a rollout, but not from a restart', async () => {
    const spec = await start()
    fs.rmSync(at(spec, 'node_modules'), { recursive: true })
    await host.store.copies.prepare(spec)
    expect(fs.existsSync(at(spec, ZOD))).toBe(false)
    expect(await rollOut(spec, spec)).toBe('')
    expect(read(spec, 'node_modules/alias/index.js')).toBe('zod')
  })

  test('reuses only untouched package files', async () => {
    const [old, next] = [await start(), await send()]
    write(old, ZOD, 'ZOD')
    const { ino } = fs.statSync(at(old, 'node_modules/zod/run.sh'))
    expect(await rollOut(old, next)).toContain(ZOD)
    expect(read(next, ZOD)).toBe('zod')
    expect(fs.statSync(at(next, 'node_modules/zod/run.sh'))).toMatchObject({ ino, nlink: 1 })
    expect(await rollOut(next, await send())).toBe('')
  })

  test.each(['complete', 'interrupted'])(
    'has later times and its written files after the rollback of a %s rollout',
    async (how) => {
      const [old, next] = [await start(), await send()]
      const timeOf = (spec: CopySpec): number => fs.statSync(at(spec, 'app.js')).mtimeMs
      write(old, 'orders.db')
      const first = timeOf(old)
      await (how === 'complete' ? rollOut(old, next) : host.store.copies.prepare(next, old))
      const second = timeOf(next)
      await rollOut(next, old)
      expect(Math.min(second - first, timeOf(old) - second)).toBeGreaterThanOrEqual(1_000)
      expect(read(old, 'orders.db')).toBe('written')
    },
  )

  test('gets the files that an older release added to the tree, also to a damaged one', async () => {
    const spec = await send({ 'app.js': name })
    const tree = treeFolder(host.folder, spec.version)
    fs.writeFileSync(join(tree, 'orders.db'), 'orders')
    fs.rmSync(join(tree, 'app.js'))
    await expect(host.store.copies.prepare(spec)).rejects.toMatchObject({ code: 'CODE_MISSING' })
    await start({ 'app.js': name })
    expect(read(spec, 'orders.db')).toBe('orders')
  })
})

describe('written files', () => {
  test('are named with their place, and stay through any number of versions until they are discarded', async () => {
    let old = await start()
    const said: string[] = []
    for (let round = 0; round < 6; round++) {
      const next = await send()
      for (let file = 0; file < 8; file++) write(old, `a/\u001B${file}`)
      for (const path of ['orders.db', 'log.db', 'log.db-wal']) write(old, path)
      said.push(await rollOut(old, next, () => write(next, 'orders.db', '')))
      old = next
    }
    expect(said[0]).toMatch(/orders\.db, .* and 5 more.*--persist/)
    expect(said[0]).not.toContain('\u001B')
    expect(said.map((one) => fs.readdirSync(folderIn(one)).length)).toEqual([4, 4, 4, 4, 4, 4])

    await host.store.copies.keepOnly(name, [{ ...old, discard: ['a', 'log.db', 'orders'] }])
    expect(fs.readdirSync(folderIn(said[0]!))).toEqual(['orders.db'])
    await host.store.copies.keepOnly(name, [{ ...old, discard: ['.'] }])
    expect(said.filter((one) => fs.existsSync(folderIn(one)))).toEqual([])
  })

  /** What a deploy would refuse for. */
  async function hidden(old: CopySpec, next: CopySpec): Promise<string> {
    await host.store.copies.prepare(next, old)
    return (await host.store.copies.wouldHide(old, next)).join('\n')
  }

  test.each([
    ['a new file', 'web/data/a', ': data/a;'],
    ['a shipped file that was changed', 'web/db.json', ': db.json;'],
    ['a file above the project', 'data/a', ': ../data/a;'],
    ['data among build output', 'web/dist/orders.db', ': dist/orders.db;'],
    ['an upload that looks like build output', 'web/dist/theme-ada.css', ': dist/theme-ada.css;'],
    ['code that nothing builds again', 'web/generated/theme.css', ': generated/theme.css;'],
  ])('would be hidden, unless they are discarded: %s', async (_what, path, named) => {
    const shipped = { 'web/db.json': '[]', 'web/dist/main.js': '' }
    const [old, next] = [await start(shipped, [], 'web'), await send(shipped, [], 'web')]
    expect(await hidden(old, next)).toBe('')
    write(old, `../${path}`)
    expect(await hidden(old, next)).toContain(named)
    expect(await hidden(old, old)).toBe('')
    for (const discard of [['.'], [named.slice(2, -1)]]) expect(await hidden(old, { ...next, discard })).toBe('')
  })

  test('are not missed if they are caches, or the output of a build that has yet to run', async () => {
    const old = await start()
    for (const path of ['.next/cache/a', '.next/server/app/a.html', '.cache/a', 'node_modules/.vite/a', 'dist/main.js'])
      write(old, path)
    expect(await hidden(old, { ...(await send()), variant: 'with a first part' })).toBe('')
  })

  test('of an earlier version still need a decision, and so do those that a failed deploy has adopted', async () => {
    const [first, second, third] = [await start(), await send(), await send()]
    write(first, 'uploads/1')
    await rollOut(first, second)
    expect(await hidden(second, third)).toContain(': uploads/1;')
    expect(await hidden(second, { ...third, persist: ['uploads'] })).toBe('')
    expect(read(second, 'uploads/1')).toBe('written')
    expect(await hidden(second, third)).toContain(': uploads;')
  })

  test('can still be persisted after a refused return to their version', async () => {
    const [first, second, third] = [await start(), await send(), await send({}, ['uploads'])]
    write(first, 'uploads/1')
    await rollOut(first, second)
    write(second, 'uploads/2')
    expect(await hidden(second, first)).toContain('uploads/2')
    await host.store.copies.keepOnly(name, [second])
    await rollOut(second, third)
    expect(fs.readdirSync(at(third, 'uploads'))).toEqual(['1', '2'])
  })

  test('would be hidden by older persisted data of the same name', async () => {
    const [first, second] = [await start({}, ['db']), await send()]
    write(first, 'db/a', 'older')
    await rollOut(first, second)
    write(second, 'db/a')
    expect(await hidden(second, await send({}, ['db']))).toMatch(/^db\/a in .* cannot be persisted/)
  })

  test('cause no warning if they are caches or build output, unlike data among them', async () => {
    const [first, second, third] = [await start(), await send(), await send()]
    const build = (spec: CopySpec): void => {
      for (const path of ['dist/main.js', `.next/${spec.version}/page.html`]) write(spec, path, spec.version)
      write(spec, 'schema.gql')
    }
    build(first)
    expect(await rollOut(first, second, () => build(second))).toMatch(
      /^cleared .*: dist\/, \.next\/$|^cleared .*: \.next\/, dist\/$/,
    )
    write(second, 'dist/orders.db')
    expect(await rollOut(second, third, () => build(third))).toContain(': dist/orders.db; ')
  })

  test("are not mentioned if they are greenroom's own cache", async () => {
    const [old, next] = [await start(), await send()]
    write(old, 'node_modules/.cache/greenroom/actor.bin')
    expect(await rollOut(old, next)).toBe('')
    expect(fs.existsSync(at(old, ''))).toBe(false)
  })

  test('outlast an undeploy, as persisted data does', async () => {
    const spec = await start({}, ['uploads'])
    for (const path of ['uploads/a', 'log']) write(spec, path)
    const said = await host.store.copies.keepOnly(name, [])
    expect(said.map((one) => fs.readdirSync(folderIn(one)))).toEqual([['log'], ['uploads']])
    expect(fs.existsSync(at(spec, ''))).toBe(false)
  })
})

describe('persisted data', () => {
  test('gets each shipped file once, also when the root moves', async () => {
    const old = await start({ 'data/a': '1', 'data/b': '1' }, ['data', 'data/a'])
    const next = await send({ 'web/data/a': '2', 'web/data/b': '1', 'web/data/c': '2' }, ['data'], 'web')
    fs.rmSync(at(old, 'data/b'))
    expect(await rollOut(old, next)).toMatch(/^this version changes data\/a, .*$/)
    expect(fs.readdirSync(at(next, 'data'))).toEqual(['a', 'c'])
    expect(read(next, 'data/a')).toBe('1')
    expect(await rollOut(next, await send())).toContain('no longer persisted: data.')
  })

  test('adopts the files of the running and the previous copy, through a failure and a rollback', async () => {
    const shipped = { 'uploads/.gitkeep': '' }
    const [first, second] = [await start(shipped), await send(shipped)]
    const persisting = { ...second, persist: ['uploads'] }
    write(first, 'uploads/1')
    await rollOut(first, second)
    write(second, 'uploads/2')
    await host.store.copies.prepare(persisting, second)
    expect(await host.store.copies.keepOnly(name, [second, first])).toEqual([])
    write(second, 'uploads/3')
    expect(await rollOut(second, persisting, () => write(second, 'uploads/4'))).toBe('')
    write(persisting, 'uploads/5')
    expect(await rollOut(persisting, second)).toBe('')
    expect(fs.readdirSync(at(second, 'uploads'))).toEqual(['.gitkeep', '1', '2', '3', '4', '5'])
  })

  test('never mixes two databases, and says where the older one is', async () => {
    const [first, second, third] = [await start(), await send(), await send({}, ['db'])]
    for (const path of ['db/CURRENT', 'db/1.log']) write(first, path, 'older')
    await rollOut(first, second)
    write(second, 'db/CURRENT')
    const said = await rollOut(second, third)
    expect(fs.readdirSync(at(third, 'db'))).toEqual(['CURRENT'])
    expect(fs.readFileSync(join(folderIn(said), 'db/CURRENT'), 'utf8')).toBe('older')
    expect(said).not.toContain('--persist')
  })

  test.each([
    ['wal', 'db/shop.db'],
    ['delete', 'db/shop.db'],
    ['wal', 'db'],
  ])('adopts an open SQLite database in mode %s by the path %s', async (mode, path) => {
    const [old, next] = [await start({ 'db/schema': '' }), await send({}, [path])]
    const before = new DatabaseSync(at(old, 'db/shop.db'))
    before.exec(`pragma journal_mode = ${mode}; create table t (n); insert into t values (1)`)
    await host.store.copies.prepare(next, old)
    using after = new DatabaseSync(at(next, 'db/shop.db'))
    for (const database of [before, after, before]) database.exec('insert into t values (1)')
    before.close()
    expect(await host.store.copies.leftBehind(old, next)).toEqual([])
    expect(after.prepare('select n from t').all()).toHaveLength(4)
  })

  test('follows a file that is saved by renaming, and a path that widens and narrows', async () => {
    const [old, next] = [await start({}, ['db/a.json']), await send({}, ['db/a.json'])]
    const save = (text: string): void => {
      write(old, 'db/tmp', text)
      fs.renameSync(at(old, 'db/tmp'), at(old, 'db/a.json'))
    }
    save('one')
    expect(await rollOut(old, next, () => save(`${read(next, 'db/a.json')} two`))).toBe('')
    write(next, 'db/b')
    const wide = await send({}, ['db'])
    expect(await rollOut(next, wide)).toBe('')
    expect(read(wide, 'db/b')).toBe('written')
    await rollOut(wide, old)
    expect(read(old, 'db/a.json')).toBe('one two')
  })

  test.each(['app.js/data', 'node_modules/alias/data', 'node_modules'])(
    'is refused at %s, and no copy is left',
    async (path) => {
      const spec = await send({}, [path])
      await expect(host.store.copies.prepare(spec)).rejects.toThrow('cannot be persisted')
      expect([fs.existsSync(at(spec, '')), host.list('tmp')]).toEqual([false, []])
    },
  )
})

test('an error advises greenroom.include only for a file of the project that was not sent', async () => {
  const spec = await start()
  const shipped = { version: spec.version, store: host.folder, copy: at(spec, ''), project: 'file:///shop/' }
  const adviceFor = async (path: string): Promise<string | undefined> => {
    const error = await failureOf(fs.promises.readFile(path))
    return explainBootFailure(shipped, { error, module: undefined }).advice
  }
  fs.rmSync(at(spec, 'app.js'))
  expect(userPaths(shipped)(at(spec, ZOD))).toBe(`/shop/${ZOD}`)
  expect(await adviceFor(at(spec, 'absent'))).toContain('greenroom.include')
  expect(await adviceFor(at(spec, 'app.js'))).toContain('was sent')
  expect(await adviceFor('./migrations')).toContain('working directory')
  expect(await adviceFor(join(host.directory, 'absent'))).toMatch(/\)$/)
})
