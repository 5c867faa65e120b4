// What runs from the installed package is what is in its files, and tools can see it.
import {
  chmodSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Profiler } from 'node:inspector'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { fixtureScript } from '../support/fixture-source.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'

const PROGRAM = fixtureScript(new URL('fixtures/refusal-stacks.ts', import.meta.url))

let project: string
let dist: string

beforeAll(async () => {
  project = await newProject()
  dist = join(project, 'node_modules/greenroom/dist')
  writeFileSync(join(project, 'main.js'), PROGRAM)
  // Fills the caches.
  await start()
}, INSTALL_MS)
afterAll(() => rmSync(project, { recursive: true, force: true }))

async function start(env: NodeJS.ProcessEnv = {}): Promise<string[]> {
  const options = { env: { NODE_COMPILE_CACHE: undefined, ...env } }
  return JSON.parse(await execute(process.execPath, ['main.js'], project, options)) as string[]
}

/** Replaces text in place until the test ends, and keeps the file's size and modification time. */
function patch(file: string, text: string, replacement: string): void {
  const code = readFileSync(file, 'utf8')
  const { atime, mtime } = statSync(file)
  expect(code).toContain(text)
  expect(replacement).toHaveLength(text.length)
  onTestFinished(() => writeFileSync(file, code))
  writeFileSync(file, code.replace(text, replacement))
  utimesSync(file, atime, mtime)
}

test('a stack names the file, line and column of our module, in a program and its actors', async () => {
  for (const stack of await start()) {
    const [, url = '', line, column] = /\((file:.+):(\d+):(\d+)\)/.exec(stack) ?? []
    expect(fileURLToPath(url)).toBe(join(dist, 'durable/store/format.js'))
    const code = readFileSync(new URL(url), 'utf8').split('\n')[Number(line) - 1]!
    expect(code.slice(Number(column) - 1)).toMatch(/^new InvalidArgument\(/)
  }
})

test.each(['durable/store/format.js', 'boot/library.js'])(
  'a patch to %s runs in a program and its actors',
  async (file) => {
    patch(join(dist, file), 'use a hash of it', 'IT WAS PATCHED!!')
    expect(await start()).toEqual(Array.from({ length: 3 }, () => expect.stringContaining('IT WAS PATCHED!!')))
  },
)

test('coverage shows the branches that a program, a process and a thread never ran', async () => {
  await start({ NODE_V8_COVERAGE: 'coverage' })
  const scripts = globSync(join(project, 'coverage/*.json'))
    .flatMap((file) => (JSON.parse(readFileSync(file, 'utf8')) as { result: Profiler.ScriptCoverage[] }).result)
    .filter(({ url }) => url.endsWith('/main.js') && !url.includes('/node_modules/'))
  const missed = scripts.map(({ functions }) => {
    const ranges = functions.flatMap((one) => one.ranges).filter(({ count }) => count === 0)
    return ranges.filter(({ startOffset, endOffset }) => PROGRAM.slice(startOffset, endOffset).includes('NEVER')).length
  })
  expect(missed).toEqual([2, 2, 2])
})

test('a deploy leaves out the cache that running the command has filled', async () => {
  writeFileSync(join(project, 'server.js'), "import 'greenroom'\n")
  const plan = async (): Promise<string> =>
    await execute(process.execPath, [join(dist, 'cli/index.js'), 'deploy', '.', '--dry-run'], project)
  await plan()
  expect(await plan()).not.toMatch(/\.cache|\.greenroom/)
})

// Security: Plant code in a cache
test.skipIf(process.platform === 'win32')('a cache that other users can write is not read', async () => {
  // An updated package is linked into the cache. The stack then shows from where its code was loaded.
  const file = join(project, 'node_modules/libp2p/dist/src/libp2p.js')
  const code = readFileSync(file, 'utf8')
  onTestFinished(() => writeFileSync(file, code))
  writeFileSync(file, `${code}\nconsole.log(new Error().stack.includes('/packages-') ? 'cache' : 'package')\n`)
  const cache = join(project, 'node_modules/.cache/greenroom')
  const node = async (...args: string[]): Promise<string> =>
    await execute(process.execPath, args, project, { env: { XDG_CACHE_HOME: cache } })

  await node(join(dist, 'boot/link.mjs'))
  expect(await node('-e', "import('greenroom')")).toBe('cache\n')
  for (const folder of [cache, join(cache, '..')]) {
    const { mode } = statSync(folder)
    chmodSync(folder, 0o777)
    const source = await node('-e', "import('greenroom')").finally(() => chmodSync(folder, mode))
    expect(source).toBe('package\n')
  }
})

test('after `greenroom warm`, a program and its actors find their code linked and compiled', async () => {
  const file = join(project, 'node_modules/libp2p/dist/src/libp2p.js')
  const code = readFileSync(file, 'utf8')
  onTestFinished(() => writeFileSync(file, code))
  writeFileSync(file, `${code}\n// an update\n`)
  const cache = join(project, 'node_modules/.cache/greenroom')
  rmSync(cache, { recursive: true })
  const home = join(project, 'home')
  mkdirSync(home)
  // An image's variables describe the mesh that it will join.
  const variables = {
    GREENROOM_MESH: 'shop',
    GREENROOM_SECRET_FILE: '/run/secrets/none',
    NODE_COMPILE_CACHE: undefined,
  }
  const env = { ...variables, TMPDIR: home, XDG_STATE_HOME: home, XDG_RUNTIME_DIR: home }
  await execute(process.execPath, [join(dist, 'cli/index.js'), 'warm'], project, { env })
  expect(readdirSync(home)).toEqual([])

  const cached = (): string[] => globSync('{library,packages}-*', { cwd: cache }).toSorted()
  const warmed = cached()
  for (const role of ['command', 'program', 'child'])
    expect(warmed.filter((name) => name.includes(role))).toHaveLength(2)
  await start()
  expect(cached()).toEqual(warmed)
})
