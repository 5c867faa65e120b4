// Starts of the installed package in a project whose packages differ from the bundled ones.
import { appendFileSync, chmodSync, globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'

/** Prints how the updated code was loaded in the program, a process and a thread. */
const PROGRAM = `import { expose, openNursery, run } from 'greenroom'
export const how = () => (globalThis.updatedAt.includes('/packages-') ? 'linked' : 'node')
expose(import.meta, { how })
const inActor = (startMethod) =>
  openNursery(async (nursery) => (await nursery.runInActor({ name: startMethod, startMethod }, how)).result())
if (import.meta.main) await run(async () => console.log(how(), await inActor('process'), await inActor('thread')))
`
const [LINKED, BY_NODE] = ['linked linked linked\n', 'node node node\n']

let project: string
let own: string
let home: string

beforeAll(async () => {
  project = await newProject()
  own = join(project, 'node_modules/greenroom/dist/boot/compile-cache')
  home = join(project, 'home')
  writeFileSync(join(project, 'main.js'), PROGRAM)
  appendFileSync(
    join(project, 'node_modules/libp2p/dist/src/libp2p.js'),
    '\nglobalThis.updatedAt = new Error().stack\n',
  )
}, INSTALL_MS)
beforeEach(() => {
  for (const folder of [own, home]) rmSync(folder, { recursive: true, force: true })
})
afterAll(() => rmSync(project, { recursive: true, force: true }))

async function start(
  env: NodeJS.ProcessEnv = {},
  [command = process.execPath, ...args]: string[] = [],
): Promise<string> {
  return await execute(command, [...args, 'main.js'], project, { env: { XDG_CACHE_HOME: home, ...env } })
}

const scriptsIn = (folder: string): string[] => globSync(join(folder, 'packages-*.js'))

test('a patched package is linked once, and runs in the program and its children', async () => {
  expect(await start()).toBe(LINKED)
  const { ino } = statSync(scriptsIn(own)[0]!)
  expect(await start()).toBe(LINKED)
  expect(scriptsIn(own).map((file) => statSync(file).ino)).toEqual([ino])
})

test('simultaneous first starts all run the installed code, and only one of them links', async () => {
  const outputs = await Promise.all([start(), start(), start()])
  expect(outputs.filter((output) => output.startsWith('node')).length).toBeGreaterThan(0)
  expect(await start()).toBe(LINKED)
})

test('damaged cache files are replaced', async () => {
  await start()
  for (const file of globSync(join(own, '{library,packages}-*')))
    writeFileSync(file, readFileSync(file).fill(7, 100_000, 200_000))
  expect(await start()).toBe(LINKED)
})

test("a package folder that cannot be written is replaced by the user's cache, and then by Node's loader", async () => {
  writeFileSync(own, 'a file where the folder should be')
  expect(await start()).toBe(LINKED)
  expect(scriptsIn(join(home, 'greenroom'))).toHaveLength(1)
  expect(await start({ XDG_CACHE_HOME: own })).toBe(BY_NODE)
})

test.runIf(process.platform === 'linux')("a disk without room for the script leaves it to Node's loader", async () => {
  const limited = ['prlimit', '--fsize=100000', process.execPath]
  expect(await start({}, limited)).toBe(BY_NODE)
  expect(globSync(join(own, '{library,packages}-*'))).toEqual([expect.stringMatching(/\.txt$/)])
})

// Security: Plant code in a cache
test.skipIf(process.platform === 'win32')('a cache that other users can write is not read', async () => {
  expect(await start()).toBe(LINKED)
  chmodSync(own, 0o777)
  mkdirSync(home)
  chmodSync(home, 0o777)
  expect(await start()).toBe(BY_NODE)
})

test("a module that cannot be linked is left to Node's loader, and is not tried at each start", async () => {
  const file = join(project, 'node_modules/libp2p/dist/src/index.js')
  const code = readFileSync(file, 'utf8')
  onTestFinished(() => writeFileSync(file, code))
  writeFileSync(file, `${code}\nvoid import.meta.dirname\n`)
  expect(await start()).toBe(BY_NODE)
  const [note = ''] = globSync(join(own, '*.txt'))
  const { mtimeMs } = statSync(note)
  expect(readFileSync(note, 'utf8')).toContain('libp2p/dist/src/index.js: it uses import.meta')
  expect(await start()).toBe(BY_NODE)
  expect(statSync(note).mtimeMs).toBe(mtimeMs)
})

test.each(['22.18.0', '24.2.0', process.versions.node])(
  'Node %s links the packages, and loads them itself with GREENROOM_BOOT=modules',
  async (version) => {
    const node = await nodeBinary(version)
    expect(await start({}, [node])).toBe(LINKED)
    expect(await start({ GREENROOM_BOOT: 'modules' }, [node])).toBe(BY_NODE)
  },
  INSTALL_MS,
)

test("a process with the bundlers' condition still has one copy of the library", async () => {
  expect(await start({}, [process.execPath, '--conditions=module'])).toBe(LINKED)
})
