// Long: it reloads two programs under each watcher.
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { freePort } from '../deploy/site.ts'
import { linesOf, READER, startWith, stopAll, untilLines } from '../startup/root/support/reload.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript, fixtureSource } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject, packedTarball, shellEnvironment } from '../support/installed.ts'
import { isAlive } from '../support/process-watcher.ts'
import type { Program } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { rootsLeft, useRuntimeDir } from '../support/runtime-dir.ts'
import { NEST_FILES, NEST_PACKAGES } from './support/nest.ts'
import { writeFiles } from './support/workspace.ts'

/** Longer than it takes to write the caches, and a watcher to notice that. */
const SETTLE_MS = 4_000

const RUN = 'await shop.runShop()'
const JOIN = `const leave = await shop.joinShop()
process.once('SIGTERM', () => void leave().then(() => process.exit()))`
const JOIN_IN_NEST = `import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { FastifyAdapter } from '@nestjs/platform-fastify'
@Module({ providers: [{ provide: 'mesh', useFactory: async () => ({ onApplicationShutdown: await shop.joinShop() }) }] })
class App {}
const app = await NestFactory.create(App, new FastifyAdapter())
await app.enableShutdownHooks().listen(0, '127.0.0.1')`

let project: string

vi.setConfig({ testTimeout: deadline(120_000) })
beforeAll(async () => {
  project = await newProject({ packages: ['nodemon@3.1.15', 'tsx@4.23.18', ...NEST_PACKAGES] })
  await writeFiles(project, { ...NEST_FILES, ...sources() })
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))
const runtime = useRuntimeDir()
expectNothingLeft()

function sources(): Record<string, string> {
  const files: Record<string, string> = {}
  for (const name of ['jobs', 'shop']) {
    const fixture = new URL(`../startup/root/fixtures/reload/${name}.ts`, import.meta.url)
    files[`src/${name}.ts`] = fixtureSource(fixture)
    files[`${name}.js`] = fixtureScript(fixture)
  }
  return files
}

async function edit(line: string, body: string, version: number): Promise<void> {
  const file = line.includes('main.js') ? 'main.js' : 'src/main.ts'
  await writeFiles(project, { [file]: `import * as shop from './shop.js'\nconsole.log('version ${version}')\n${body}` })
}

async function watch(line: string): Promise<Program> {
  const [tool = '', ...words] = line.split(' ')
  const [first = '', ...args] = tool === 'node' ? words : [`${project}/node_modules/.bin/${tool}`, ...words]
  const options = {
    listen: [`127.0.0.1:${await freePort()}`],
    metrics: `127.0.0.1:${await freePort()}`,
    drainMs: 1_500,
  }
  const env = { PATH: shellEnvironment()['PATH'], NODE_COMPILE_CACHE: undefined }
  return await startWith(first, options, { args, env, cwd: project, command: ['setsid'], fromModules: true })
}

async function pressCtrlC(watcher: Program): Promise<void> {
  process.kill(-watcher.pid, 'SIGINT')
  await watcher.waitForExit()
}

function pidsIn(lines: readonly string[]): number[] {
  return lines.map((line) => Number(line.split(' ').at(-1)))
}

describe.each([
  'nodemon main.js',
  'nodemon --ext ts --exec tsx src/main.ts',
  'node --watch main.js',
  'tsx watch src/main.ts',
  'nest start --watch',
])('%s', (line) => {
  test.each([
    ['run()', RUN],
    ['joinMesh()', line.startsWith('nest') ? JOIN_IN_NEST : JOIN],
  ])('reloads a program with %s, a child and open streams once for each edit', async (_how, body) => {
    await rm(join(project, 'node_modules/.cache/greenroom'), { recursive: true, force: true })
    await edit(line, body, 1)
    const reader = await startWith(READER, {})
    const watcher = await watch(line)
    const actors = (): number[] => pidsIn(linesOf(reader, 'reads'))
    try {
      for (const version of [1, 2, 3]) {
        if (version > 1) await edit(line, body, version)
        await untilLines(watcher, 'serving', version)
        await untilLines(reader, 'reads', 2 * version)
        await eventually('the old versions have ended', () => !actors().slice(0, -2).some(isAlive), 10_000)
        if (version !== 2) await delay(SETTLE_MS)
      }
      expect(watcher.stdout.join('\n').match(/version \d/g)).toEqual(['version 1', 'version 2', 'version 3'])
      expect(watcher.stderr).toEqual(QUIET)
    } finally {
      await pressCtrlC(watcher)
    }
    await eventually('no actor is left', () => !actors().some(isAlive))
    await untilLines(reader, 'down shop', 3)
    await eventually(
      "only the reader's entry is left",
      () => new Set(rootsLeft().map((file) => basename(file))).size === 1,
    )
    await stopAll(reader)
  })
})

test.each([
  ['prints the tree if a flag names another signal', 'nodemon --signal SIGTERM main.js', {}, 'clerk'],
  ['prints the tree if nodemon.json names another signal', 'nodemon main.js', { signal: 'SIGTERM' }, 'clerk'],
  ['otherwise restarts the program', 'nodemon main.js', {}, undefined],
  ['restarts it also if a folder in PATH ends in a slash', '/nodemon main.js', {}, undefined],
])("under nodemon, a user's SIGUSR2 %s", async (_title, line, config, printed) => {
  await writeFiles(project, { 'nodemon.json': JSON.stringify(config) })
  onTestFinished(() => rm(join(project, 'nodemon.json')))
  await edit(line, RUN, 1)
  const watcher = await watch(line)
  try {
    process.kill(pidsIn([await watcher.waitForLine('serving')])[0]!, 'SIGUSR2')
    if (printed === undefined) await untilLines(watcher, 'serving', 2)
    else await watcher.waitForLine(printed)
  } finally {
    await pressCtrlC(watcher)
  }
})

test.each([
  ['npm install --prefer-offline', '.'],
  ['npx --yes pnpm@12.31.0 add', '.'],
  ['npm install --prefer-offline --global --prefix .', 'lib'],
])(
  'after %s, a program, its child and the command write only into node_modules/.cache/greenroom',
  async (line, below) => {
    const [tool = '', ...args] = line.split(' ')
    const home = join(runtime.path, 'app')
    const cwd = join(home, below)
    await writeFiles(cwd, { ...sources(), 'package.json': '{"type":"module"}' })
    await execute(tool, [...args, await packedTarball()], home)
    await writeFiles(cwd, { 'main.js': `import * as shop from './shop.js'\n${RUN}` })
    const env = { NODE_COMPILE_CACHE: undefined }
    const shop = await startWith('main.js', { history: true }, { cwd, env, fromModules: true })
    await shop.waitForLine('serving', 30_000)
    await execute(process.execPath, ['node_modules/greenroom/dist/cli/index.js', 'actors', '-m', 'test'], cwd, { env })
    await stopAll(shop)
    const changed = await execute('find', ['node_modules', '-mindepth', '1', '-newer', 'main.js'], cwd)
    expect(changed).toMatch(/\.cache\/greenroom\/library-\d+-child/)
    expect(
      changed
        .trim()
        .split('\n')
        .filter((path) => !path.startsWith('node_modules/.cache')),
    ).toEqual([])
  },
  INSTALL_MS,
)
