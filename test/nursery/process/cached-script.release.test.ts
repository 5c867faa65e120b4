import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { fixtureScript } from '../../support/fixture-source.ts'

/** Long enough that to have it compiled, or not, shows in the size of the cache. */
const SCRIPT = `(() => {
  ${Array.from({ length: 50 }, (_, i) => `function f${i}(x) { return [x, x + ${i}, { x, more: [x * ${i}, String(x)] }].length }`).join('\n')}
  return { ${Array.from({ length: 50 }, (_, i) => `f${i}`).join(', ')} }
})`

const withoutChecksum = (file: string): Buffer => readFileSync(file).subarray(0, -4)

describe('the compile cache of the boot script', () => {
  let project: string
  let folder: string
  let cache: string
  let home: string

  beforeEach(() => {
    project = mkdtempSync(join(tmpdir(), 'greenroom-cached-script-'))
    folder = join(project, 'node_modules/greenroom')
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'package.json'), '{"type":"module"}')
    cache = join(project, 'node_modules/.cache/greenroom')
    home = join(folder, 'home')
    for (const file of ['cached-script', 'cache-folder'])
      writeFileSync(
        join(folder, `${file}.js`),
        fixtureScript(new URL(`../../../startup/bundle/${file}.ts`, import.meta.url)),
      )
    writeFileSync(join(folder, 'library.js'), SCRIPT)
    writeFileSync(
      join(folder, 'boot.mjs'),
      fixtureScript(new URL('fixtures/cached-boot.ts', import.meta.url)).replace(
        '../../../../startup/bundle/cached-script.ts',
        './cached-script.js',
      ),
    )
  })
  afterEach(() => rmSync(project, { recursive: true, force: true }))

  async function boot(...args: string[]): Promise<string> {
    const env = { ...process.env, XDG_CACHE_HOME: home, NODE_COMPILE_CACHE: undefined }
    const { stdout } = await promisify(execFile)(process.execPath, [join(folder, 'boot.mjs'), ...args], { env })
    return stdout.trim()
  }

  /** The caches of the script below a folder: Node keeps what it compiles itself beside them, and one is written aside first. */
  function filesIn(directory: string): string[] {
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    return files.filter((file) => /^library-[\w-]+$/.test(file)).map((file) => join(directory, file))
  }

  function kept(directory = cache): Buffer {
    const files = filesIn(directory)
    expect(files).toHaveLength(1)
    return withoutChecksum(files[0]!)
  }

  const ALL = Array.from({ length: 50 }, (_, i) => `f${i}`).join(',')

  test('holds what has run, and the first three processes add to it', async () => {
    await boot('f0')
    const first = kept()
    await boot(ALL)
    const second = kept()
    expect(second.length).toBeGreaterThan(first.length * 1.5)
    await boot('f1')
    const third = kept()
    // what ran in earlier processes is still there
    expect(third.length).toBeGreaterThanOrEqual(second.length)
    await boot('f2')
    expect(kept().equals(third)).toBe(true)
    expect(first.at(-1)).toBe(1)
    expect(third.at(-1)).toBe(3)
  })

  test('gains the code that a process runs at its exit, and keeps earlier code', async () => {
    const env = { ...process.env, XDG_CACHE_HOME: home, NODE_COMPILE_CACHE: undefined }
    const staying = spawn(process.execPath, [join(folder, 'boot.mjs'), 'f0', 'hash', 'stay', ALL], { env })
    const ended = once(staying, 'exit')
    await eventually(
      'a process that goes on has written what there is',
      () => existsSync(cache) && filesIn(cache).length === 1,
    )
    const before = kept()
    expect(before.at(-1)).toBe(0)
    staying.stdin.end()
    expect(await ended).toEqual([0, null])
    expect(kept().length).toBeGreaterThan(before.length * 1.5)
    expect(kept().at(-1)).toBe(1)
    await boot('f0')
    // not refused: it goes on from there
    expect(kept().at(-1)).toBe(2)
    expect(kept().length).toBeGreaterThan(before.length * 1.5)
  })

  test('is made anew when it is damaged, and is not that of another script', async () => {
    await boot('f0')
    const [file] = filesIn(cache)
    writeFileSync(file!, Buffer.concat([Buffer.alloc(1_000, 7), Buffer.of(3)]))
    expect(await boot('f0')).toBe('3')
    expect(kept().at(-1)).toBe(1)
    expect(kept().length).toBeGreaterThan(1_001)
    await boot('f0', 'another')
    expect(filesIn(cache)).toHaveLength(2)
  })

  test('is created by a failing process, which does not count among the three that extend it', async () => {
    await expect(boot('f0', 'hash', 'fail')).rejects.toThrow('Command failed')
    const begun = kept()
    expect(begun.at(-1)).toBe(0)
    await expect(boot(ALL, 'hash', 'fail')).rejects.toThrow('Command failed')
    expect(kept().equals(begun)).toBe(true)
    await boot(ALL)
    expect(kept().length).toBeGreaterThan(begun.length * 1.5)
    expect(kept().at(-1)).toBe(1)
  })

  test('is kept per user when the install is read-only, and skipped when nothing is writable', async () => {
    mkdirSync(join(cache, '..'))
    writeFileSync(cache, 'a file where the folder should be')
    expect(await boot('f0')).toBe('3')
    expect(readFileSync(cache, 'utf8')).toBe('a file where the folder should be')
    expect(kept(join(home, 'greenroom')).at(-1)).toBe(1)
    rmSync(home, { recursive: true })
    writeFileSync(home, 'a file where the folder should be')
    expect(await boot('f0')).toBe('3')
  })

  test('is left as it is by the threads of a process that changes the flags of V8 to add to it', async () => {
    await boot('f0')
    await boot(ALL, 'hash', 'thread')
    const second = kept()
    expect(second.at(-1)).toBe(2)
    // not refused, which would have begun anew
    await boot('f0')
    expect(kept().at(-1)).toBe(3)
    expect(kept().length).toBeGreaterThanOrEqual(second.length)
  })

  test('is separate for a program and its thread actors', async () => {
    copyFileSync(join(folder, 'boot.mjs'), join(folder, 'play.mjs'))
    const env = { ...process.env, XDG_CACHE_HOME: home, NODE_COMPILE_CACHE: undefined }
    const play = async (): Promise<unknown> =>
      await promisify(execFile)(process.execPath, [join(folder, 'play.mjs'), 'f0', 'hash', 'thread'], { env })
    for (const generation of [1, 2, 3]) {
      await play()
      const caches = filesIn(cache).toSorted()
      expect(caches.map((file) => /-(\w+)-\w+$/.exec(file)?.[1])).toEqual(['child', 'program'])
      expect(caches.map((file) => withoutChecksum(file).at(-1))).toEqual([generation, generation])
    }
  })
})
