// Starts of the installed package in a project whose packages differ from the bundled ones.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { eventually as eventuallyWithin } from '../support/eventually.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { execute, INSTALL_MS, newProject, shellEnvironment } from '../support/installed.ts'

const PROGRAM = fixtureScript(new URL('fixtures/how-loaded.ts', import.meta.url))
const LINKER = 'node_modules/greenroom/dist/boot/link.mjs'
const [LINKED, BY_NODE] = ['linked linked linked\n', 'node node node\n']

let project: string
let own: string
let home: string

beforeAll(async () => {
  project = await newProject()
  own = join(project, 'node_modules/.cache/greenroom')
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

/** A link takes much longer on a busy machine. */
const eventually = (what: string, condition: () => boolean): Promise<boolean> =>
  eventuallyWithin(what, condition, 30_000)
const notesIn = (folder: string): string[] => globSync(join(folder, '*.txt'))
/** Files that are neither a script, a stamp, compiled code nor Node's own cache. */
const leftovers = (): string[] =>
  globSync('*', { cwd: own }).filter((file) => !/^v\d|\.(js|stamp)$|-(program|child)-\d+$/.test(file))

async function link(env: NodeJS.ProcessEnv = {}): Promise<void> {
  await execute(process.execPath, [LINKER], project, { env: { XDG_CACHE_HOME: home, ...env } })
}

/** Changes a file of the project until the test ends, or until the returned function is called. */
function change(path: string, edit: (code: string) => string): () => void {
  const file = join(project, path)
  const code = readFileSync(file, 'utf8')
  const restore = (): void => writeFileSync(file, code)
  onTestFinished(restore)
  writeFileSync(file, edit(code))
  return restore
}

/** As on an overloaded machine, the linker makes no progress. */
function stallLinker(): () => void {
  return change(LINKER, (code) => `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)\n${code}`)
}

/** Starts the program, which starts its actors only when `finish` is called. */
function hold(command = [process.execPath]): { kill(): Promise<void>; finish(): Promise<string> } {
  const env = { ...shellEnvironment(), XDG_CACHE_HOME: home, HOLD: '1' }
  const child = spawn(command[0]!, [...command.slice(1), 'main.js'], { cwd: project, env })
  const output = child.stdout.toArray()
  const closed = once(child, 'close')
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await closed
  }
  onTestFinished(kill)
  const finish = async (): Promise<string> => {
    child.stdin.end()
    expect(await closed).toEqual([0, null])
    return (await output).join('')
  }
  return { kill, finish }
}

/** Runs the program until it has linked into this folder, and returns its output. */
async function startAndLink(folder = own): Promise<string> {
  const program = hold()
  await eventually('the packages are linked', () => scriptsIn(folder).length === 1)
  return await program.finish()
}

test('the first start does not wait for the link, and its later actors and later starts use the result', async () => {
  expect(await startAndLink()).toBe('node linked linked\n')
  const { ino } = statSync(scriptsIn(own)[0]!)
  expect(await start()).toBe(LINKED)
  expect(scriptsIn(own).map((file) => statSync(file).ino)).toEqual([ino])
  expect(leftovers()).toEqual([])
})

test.each(['', 'process.exit()'])('a program that ends at once with "%s" still leaves a script', async (end) => {
  // The real linker might outlast the wait on a busy machine. This one ends only after the exit has begun.
  change(
    LINKER,
    () => `import { existsSync } from 'node:fs'
    import { workerData } from 'node:worker_threads'
    while (!existsSync('exiting')) Atomics.wait(workerData.done, 0, 0, 10)
    workerData.port.postMessage({ script: '//{}\\n' })
    Atomics.store(workerData.done, 0, 1)
    Atomics.notify(workerData.done, 0)`,
  )
  onTestFinished(() => rmSync(join(project, 'exiting')))
  const code = `process.on('exit', () => fs.writeFileSync('exiting', '')); import('greenroom').then(() => { ${end} })`
  await execute(process.execPath, ['-e', code], project)
  expect(scriptsIn(own)).toHaveLength(1)
  expect(leftovers()).toEqual([])
})

test('a link that makes no progress holds up neither the program nor the next link', async () => {
  const restore = stallLinker()
  expect(await start()).toBe(BY_NODE)
  expect(leftovers()).toEqual([])
  restore()
  await startAndLink()
})

test('one of several programs links, and the next start takes over if it is killed', async () => {
  const restore = stallLinker()
  const first = hold()
  await eventually('it links', () => notesIn(own).some((note) => readFileSync(note, 'utf8') !== ''))
  const note = readFileSync(notesIn(own)[0]!, 'utf8')
  expect(await Promise.all([start(), start()])).toEqual([BY_NODE, BY_NODE])
  expect(readFileSync(notesIn(own)[0]!, 'utf8')).toBe(note)
  await first.kill()
  restore()
  await startAndLink()
  expect(leftovers()).toEqual([])
})

test.each(['in place', 'replaced'])('a patch that keeps the size and time of a file runs: %s', async (way) => {
  const path = 'node_modules/libp2p/dist/src/libp2p.js'
  const file = join(project, path)
  utimesSync(file, 1_000, 1_000)
  await link()
  expect(await start()).toBe(LINKED)
  change(path, (code) => {
    if (way === 'replaced') rmSync(file)
    return code.replace('updatedAt = new Error().stack', 'updatedAt = "patched"'.padEnd(29))
  })
  utimesSync(file, 1_000, 1_000)
  expect(await start()).toBe(BY_NODE)
})

test('a patch that keeps the size of a file runs in place of the shipped script', async () => {
  change('node_modules/libp2p/dist/src/libp2p.js', (code) => code.replace(/\nglobalThis.updatedAt.*\n/, ''))
  const code = "import('greenroom').then(() => console.log(globalThis.patched))"
  expect(await execute(process.execPath, ['-e', code], project)).toBe('undefined\n')
  expect(scriptsIn(own)).toEqual([])
  change('node_modules/libp2p/dist/src/index.js', (text) =>
    text.replace(/\/\/# sourceMappingURL.*/, (comment) => 'globalThis.patched = 1'.padEnd(comment.length)),
  )
  expect(await execute(process.execPath, ['-e', code], project)).toBe('1\n')
})

test('damaged cache files are replaced', async () => {
  await link()
  await start()
  for (const file of globSync(join(own, '{library,packages}-*')))
    writeFileSync(file, readFileSync(file).fill(7, 100, 200))
  const { ino } = statSync(scriptsIn(own)[0]!)
  const program = hold()
  await eventually('the packages are linked again', () => statSync(scriptsIn(own)[0]!).ino !== ino)
  await program.finish()
  expect(await start()).toBe(LINKED)
})

test("a package folder that cannot be written is replaced by the user's cache, and then by Node's loader", async () => {
  writeFileSync(own, 'a file where the folder should be')
  await startAndLink(join(home, 'greenroom'))
  expect(await start()).toBe(LINKED)
  expect(await start({ XDG_CACHE_HOME: own })).toBe(BY_NODE)
  await expect(link({ XDG_CACHE_HOME: own })).rejects.toThrow('no cache folder is both writable')
})

test.runIf(process.platform === 'linux')("a disk without room for the script leaves it to Node's loader", async () => {
  const program = hold(['prlimit', '--fsize=100000', process.execPath])
  await eventually('the link fails', () => notesIn(own).some((note) => readFileSync(note, 'utf8').includes('is full')))
  expect(await program.finish()).toBe(BY_NODE)
  expect(leftovers()).toEqual([expect.stringMatching(/\.txt$/)])
})

test.skipIf(process.platform === 'win32')('actors, too, do not read a cache that other users can write', async () => {
  await link()
  expect(await start()).toBe(LINKED)
  chmodSync(own, 0o777)
  mkdirSync(home)
  chmodSync(home, 0o777)
  expect(await start()).toBe(BY_NODE)
})

test("a module that cannot be linked is left to Node's loader, and is tried again only after a minute", async () => {
  const restore = change('node_modules/libp2p/dist/src/index.js', (code) => `${code}\nvoid import.meta.dirname\n`)
  const program = hold()
  const reason = 'libp2p/dist/src/index.js: it uses import.meta'
  await eventually('the link fails', () => notesIn(own).some((one) => readFileSync(one, 'utf8').includes(reason)))
  expect(await program.finish()).toBe(BY_NODE)
  const [note = ''] = notesIn(own)
  const { mtimeMs } = statSync(note)
  expect(await start()).toBe(BY_NODE)
  expect(statSync(note).mtimeMs).toBe(mtimeMs)
  restore()
  const past = new Date(Date.now() - 61_000)
  utimesSync(note, past, past)
  await startAndLink()
  expect(existsSync(note)).toBe(false)
})

test(
  'the packages are linked, and Node loads them itself with GREENROOM_BOOT=modules',
  async () => {
    await startAndLink()
    expect(await start()).toBe(LINKED)
    expect(await start({ GREENROOM_BOOT: 'modules' })).toBe(BY_NODE)
  },
  INSTALL_MS,
)

test("a process with the bundlers' condition still has one copy of the library", async () => {
  await link()
  expect(await start({}, [process.execPath, '--conditions=module'])).toBe(LINKED)
})

test(
  "a patch to one of greenroom's modules runs in the command and in greenroom/testing",
  async () => {
    const file = 'node_modules/greenroom/dist/testing/index.js'
    change(file, (code) => `${code}\nconsole.log('patched')\n`)
    expect(await execute(process.execPath, ['-e', "import('greenroom/testing')"], project)).toBe('patched\n')
    expect(await start()).toBe(BY_NODE)
    const env = { XDG_RUNTIME_DIR: project, XDG_STATE_HOME: project, XDG_CONFIG_HOME: project }
    // It exits with 1, because no mesh runs.
    const doctor = execute(
      process.execPath,
      ['node_modules/greenroom/dist/cli/index.js', 'doctor', '--json'],
      project,
      { env },
    )
    await expect(doctor).rejects.toThrow(`${file} is patched`)
  },
  INSTALL_MS,
)
