import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { isAlive } from '../support/process-watcher.ts'
import { startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'

const TOOLS = ['esbuild@0.28.2', 'jest@30.5.2', 'pm2@7.0.4', 'tsx@4.23.16', 'vitest@5.1.1']

/** A module that actors run. `inActor` calls one of its functions in a new actor. */
const JOBS = `
import { currentActor, expose, openNursery } from 'greenroom'
export const echo = (value) => value
export const name = () => currentActor().name
export const fail = () => { throw new RangeError('too large') }
export const setting = () => [process.env.REGION, globalThis.preloaded, process.cwd()].join(' ')
export const nested = () => inActor('process', setting)
export const jobs = expose(import.meta, { echo, name, fail, setting, nested }, 'jobs')
// On a busy machine an exit takes longer than the default grace, which would be logged.
export const inActor = (startMethod, job, ...args) =>
  openNursery(async (nursery) => (await nursery.runInActor({ name: 'worker', startMethod }, job, ...args)).result(), { graceMs: 10_000 })
`
const IMPORTS = `
import { joinMesh, run, sleep, waitForActor } from 'greenroom'
import { echo, fail, inActor, jobs, name, nested, setting } from './jobs.mjs'
`
const PROGRAM = `${IMPORTS}
const main = async () => console.log(await inActor('process', echo, 'one'), await inActor('thread', echo, 'two'))
if (import.meta.main) run(main)
`

let project: string

beforeAll(async () => {
  // No "type": this is the CommonJS project that npm init makes.
  project = await newProject({ manifest: { name: 'app' }, packages: TOOLS })
  await mkdir(join(project, 'home'), { mode: 0o700 })
  await write({ 'jobs.mjs': JOBS, 'program.mjs': PROGRAM })
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))
expectNothingLeft()

async function write(files: Record<string, string>): Promise<void> {
  for (const [file, text] of Object.entries(files)) {
    await mkdir(dirname(join(project, file)), { recursive: true })
    await writeFile(join(project, file), text)
  }
}

/** Runs a command line in the project and returns its trimmed stdout. Words are split at spaces. */
async function shell(line: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const [tool = '', ...args] = line.split(' ')
  const command = tool === 'node' ? process.execPath : join(project, 'node_modules', '.bin', tool)
  const home = join(project, 'home')
  const folders = { HOME: home, TMPDIR: home, XDG_RUNTIME_DIR: home, XDG_STATE_HOME: join(home, 'state') }
  const env = { ...folders, PWD: project, NO_COLOR: '1', ...variables }
  return (await execute(command, args, project, { timeout: deadline(50_000), env })).trim()
}

test('node --watch starts actors, and restarts the program when their module changes', async () => {
  const watched = `${IMPORTS}
    await run(async () => {
      console.log('answers', await inActor('process', echo, 1), await inActor('thread', echo, 2))
      await sleep(60_000)
    })`
  await write({ 'watch/jobs.mjs': JOBS, 'watch/main.mjs': watched })
  const watcher = await startProgram(join(project, 'watch/main.mjs'), { nodeArgs: ['--watch'], fromModules: true })
  try {
    await watcher.waitForLine('answers 1 2', 20_000)
    await write({ 'watch/jobs.mjs': JOBS.replace('=> value', '=> value * 10') })
    await watcher.waitForLine('answers 10 20', 20_000)
    expect(watcher.stderr).toEqual(QUIET)
  } finally {
    watcher.kill('SIGTERM')
    await watcher.waitForExit()
  }
})

describe('node:cluster', () => {
  beforeAll(async () => {
    const program = `${IMPORTS}
      import cluster from 'node:cluster'
      import { once } from 'node:events'
      if (cluster.isWorker) {
        const options = { mesh: 'web', name: 'web' + cluster.worker.id, modules: [jobs], metrics: ':0' }
        const mesh = await joinMesh({ ...options, ...JSON.parse(process.env.OPTIONS) }).catch((error) => error)
        const port = mesh.actor?.addresses.find((address) => address.includes('/tcp/')).split('/p2p/')[0]
        process.send(mesh.message ?? { port, metrics: mesh.actor.metricsUrl, child: await inActor('process', name) })
        process.on('message', async () => { await mesh.leave?.(); process.disconnect() })
      } else {
        const fork = async (options) => (await once(cluster.fork({ OPTIONS: JSON.stringify(options) }), 'message'))[0]
        const workers = await Promise.all([fork({}), fork({})])
        const ask = async (worker) => (await waitForActor(worker)).run(name)
        const names = await run(() => Promise.all(['web1', 'web2'].map(ask)), { mesh: 'web' })
        console.log(JSON.stringify({ workers, names, conflict: await fork({ listen: [workers[0].port] }) }))
        for (const worker of Object.values(cluster.workers)) worker.send('leave')
      }`
    await write({ 'cluster.mjs': program })
  })

  test('gives each worker its own ports, and explains a fixed port that two workers ask for', async () => {
    const { workers, names, conflict } = JSON.parse(await shell('node cluster.mjs')) as {
      workers: { port: string; metrics: string; child: string }[]
      names: string[]
      conflict: string
    }
    expect(names).toEqual(['web1', 'web2'])
    expect(new Set(workers.flatMap(({ port, metrics }) => [port, metrics])).size).toBe(4)
    expect(workers.map(({ child }) => child)).toEqual(['worker', 'worker'])
    expect(conflict).toContain("use port 0 in 'listen'")
  })
})

describe('pm2', () => {
  const service = `
    import { currentActor, expose, openNursery, run, sleep } from 'greenroom'
    export async function work() {
      currentActor().onExit(() => console.log('released'))
      console.log('working')
      await sleep(60_000)
    }
    expose(import.meta, { work })
    export const main = () => run(() => openNursery((nursery) => nursery.runInActor({ name: 'a', stdio: 'prefix' }, work)))
    if (import.meta.main) await main()`

  /** Starts an app under a new daemon, waits for a text in its log, stops everything and returns the log. */
  async function logOf(name: string, start: string, awaited: RegExp): Promise<string> {
    const home = join(project, name)
    await write({
      'service.mjs': service,
      'entry.mjs': "import { main } from './service.mjs'\nawait main()",
      // Without this file, pm2's first run contacts its version server whatever the environment says.
      [`${name}/touch`]: '',
      [`${name}/module_conf.json`]: JSON.stringify({ pm2: { sysmonit: 'false' } }),
    })
    const env = { PM2_HOME: home, PM2_DISABLE_VERSION_CHECK: 'true', PM2_NO_INTERACTION: 'true' }
    const log = join(home, 'app.log')
    const read = async (): Promise<string> => (existsSync(log) ? await readFile(log, 'utf8') : '')
    try {
      await shell(`pm2 start --no-pmx --no-autorestart --merge-logs --kill-timeout 5000 --log ${log} ${start}`, env)
      await eventually(`the log matches ${awaited}`, async () => awaited.test(await read()), 20_000)
    } finally {
      const daemon = Number(await readFile(join(home, 'pm2.pid'), 'utf8'))
      await shell('pm2 kill', env)
      await eventually('the daemon has exited', () => !isAlive(daemon))
    }
    return await read()
  }

  test('a program under import.meta.main logs the command that starts it', async () => {
    expect(await logOf('wrapped', 'service.mjs', /import\.meta\.main/)).toContain('pm2 start node --name app -- ')
  })

  test('that command runs the program, and stopping it lets actors clean up', async () => {
    expect(await logOf('direct', 'node --name app -- service.mjs', /working/)).toMatch(/^.*working\n.*released\n$/)
  })

  test('cluster mode runs an entry file without the guard', async () => {
    const log = await logOf('cluster', 'entry.mjs -i 2', /working.*working/s)
    expect(log.match(/released/g)).toHaveLength(2)
    expect(log).not.toContain('import.meta.main')
  })
})

describe('a CommonJS project', () => {
  test('require() and import give the same library', async () => {
    const program = `for (const [name, key] of [['greenroom', 'run'], ['greenroom/testing', 'openTestMesh']]) {
      const required = require(name)[key]
      import(name).then((imported) => console.log(imported[key] === required && required.name))
    }`
    await write({ 'required.js': program })
    expect((await shell('node required.js')).split('\n').toSorted()).toEqual(['openTestMesh', 'run'])
  })

  test('tsx names the settings that it needs', async () => {
    await write({ 'program.ts': PROGRAM })
    await expect(shell('tsx program.ts')).rejects.toThrow(
      /^Error: .*set "type": "module" in package.json, or .* \.mts/m,
    )
  })

  test.each([
    ['the extension .mts', 'mts', {}],
    ['"type": "module"', 'ts', { type: 'module' }],
  ])('tsx runs actors with %s', async (_, extension, manifest) => {
    await write({
      [`${extension}/package.json`]: JSON.stringify(manifest),
      [`${extension}/jobs.${extension}`]: `${JOBS}\nexport enum NeedsCompiler { Yes }`,
      [`${extension}/main.${extension}`]: PROGRAM.replace('jobs.mjs', `jobs.${extension.replace('ts', 'js')}`),
    })
    expect(await shell(`tsx ${extension}/main.${extension}`)).toBe('one two')
  })
})

describe('vitest', () => {
  async function vitest(folder: string, files: Record<string, string>, settings: object = {}): Promise<string> {
    const all = {
      'package.json': '{ "type": "module" }',
      'vitest.config.js': `export default ${JSON.stringify({ test: { testTimeout: deadline(30_000), ...settings } })}`,
      'jobs.ts': `import { factor } from './factor.js'\n${JOBS.replace('=> value', '=> value * factor')}`,
      'jobs.test.ts': `${IMPORTS.replace('jobs.mjs', 'jobs.js')}
        import { expect, test } from 'vitest'
        test.each(['process', 'thread'])('%s', async (method) => expect(await run(() => inActor(method, echo, 2))).toBe(6))`,
      ...files,
    }
    await write(Object.fromEntries(Object.entries(all).map(([file, text]) => [join(folder, file), text])))
    return await shell(`vitest run --root ${folder}`)
  }

  test.each(['forks', 'threads'])('actors resolve ./x.js, ./x and folders to .ts files in pool %s', async (pool) => {
    const files = {
      'factor.ts': "export * from './numbers'",
      'numbers/index.ts': "export * from './three'",
      'numbers/three.ts': 'export const factor: number = 3',
    }
    expect(await vitest(pool, files, { pool })).toContain('2 passed')
  })

  test('a module that needs a compiler fails with the setting that makes it work', async () => {
    const files = { 'factor.ts': 'enum Numbers { Three = 3 }\nexport const factor = Numbers.Three' }
    await expect(vitest('enum', files)).rejects.toThrow("set test.execArgv to ['--import', 'tsx']")
    expect(await vitest('enum', files, { execArgv: ['--import', 'tsx'] })).toContain('2 passed')
  })
})

describe('jest', () => {
  test('names the option that it needs', async () => {
    await write({ 'plain.test.js': "require('greenroom')" })
    await expect(shell('jest --no-watchman plain.test.js')).rejects.toThrow(
      /^ +greenroom is an ES module: run jest with NODE_OPTIONS=--experimental-vm-modules/m,
    )
  })

  test('runs actors, a named mesh and a test mesh with that option', async () => {
    const tests = `${IMPORTS}
      import { setTimeout as delay } from 'node:timers/promises'
      import { currentSignal, moveOnAfter } from 'greenroom'
      import { openTestMesh } from 'greenroom/testing'
      const value = { list: [1], map: new Map([[1, new Date(0)]]), bytes: new Uint8Array(3) }
      test.each(['process', 'thread'])('%s', (method) => run(async () => {
        expect(await inActor(method, echo, value)).toEqual(value)
        expect((await inActor(method, fail).catch((error) => error)).cause).toBeInstanceOf(RangeError)
      }, { mesh: 'jest' }))
      test('cancel', () => run(async () => {
        const { cancelled } = await moveOnAfter(1, () => delay(60_000, null, { signal: currentSignal() }))
        expect(cancelled).toBe(true)
      }))
      test('test mesh', async () => {
        const mesh = await openTestMesh()
        try {
          const { portal } = await mesh.startActor('a', { modules: [jobs] })
          // Node's own functions return objects from outside of jest's sandbox.
          expect(await portal.run(echo, structuredClone(value))).toEqual(value)
        } finally {
          await mesh[Symbol.asyncDispose]()
        }
      })`
    await write({ 'esm.test.mjs': tests })
    const env = { NODE_OPTIONS: '--experimental-vm-modules' }
    const result: unknown = JSON.parse(await shell('jest --no-watchman --json --testTimeout 30000 esm.test.mjs', env))
    expect(result).toMatchObject({ success: true, numPassedTests: 4 })
  })
})

describe('esbuild', () => {
  async function runBundle(options: string, file: string): Promise<string> {
    await shell(`esbuild program.mjs --bundle --platform=node ${options} --outfile=out/${file}`)
    return await shell(`node out/${file}`)
  }

  test('a minified bundle runs actors when greenroom is external', async () => {
    expect(await runBundle('--format=esm --external:greenroom --minify', 'external.mjs')).toBe('one two')
  })

  test('a sub-path stays external with greenroom, and shares its runtime', async () => {
    const program = `${IMPORTS}import { describeTree } from 'greenroom/observe'
      console.log((await run(() => describeTree(), { name: 'bundled' })).name)`
    await write({ 'observes.mjs': program })
    await shell(
      'esbuild observes.mjs --bundle --platform=node --format=esm --external:greenroom --outfile=out/observes.mjs',
    )
    expect(await shell('node out/observes.mjs')).toBe('bundled')
  })

  test.each([
    ['--format=esm', 'whole.mjs', /^Error: .*--format=esm --external:greenroom/m],
    ['--format=cjs', 'whole.cjs', /^Error: .*--format=esm --external:greenroom/m],
    ['--format=cjs --external:greenroom', 'external.cjs', /^InvalidArgument: .*--format=esm/m],
  ])('a bundle made with %s names the options that it needs', async (options, file, advice) => {
    await expect(runBundle(options, file)).rejects.toThrow(advice)
  })
})

describe('the working directory', () => {
  beforeAll(async () => {
    await write({
      '.env': 'REGION=north',
      'setup.cjs': "globalThis.preloaded = 'preloaded'",
      'data/keep': '',
      'moves.mjs': `${IMPORTS}
        process.chdir('data')
        console.log(await run(() => (process.argv[2] ? inActor('thread', setting) : inActor('process', nested))))`,
      'moves-early.mjs':
        "process.chdir('data')\nawait import('greenroom')\nprocess.chdir('..')\nawait import('./moves.mjs')",
    })
  })

  test.each([
    ['--env-file=.env --import ./setup.cjs moves.mjs', {}],
    ['--env-file .env -r ./setup.cjs moves.mjs', {}],
    ['--env-file-if-exists=.env moves.mjs', { NODE_OPTIONS: '--require "./setup.cjs"' }],
    ['--env-file=.env --import=./setup.cjs moves-early.mjs', {}],
  ])('may change after node %s', async (options, env) => {
    expect(await shell(`node ${options}`, env)).toBe(`north preloaded ${join(project, 'data')}`)
  })

  test('an actor that cannot find a relative --import asks for an absolute path', async () => {
    const advice = /BootFailed: .*absolute path in place of \.\/setup\.cjs/
    await expect(shell('node --import ./setup.cjs moves-early.mjs', { PWD: undefined })).rejects.toThrow(advice)
    await expect(shell('node --import ./setup.cjs moves.mjs thread')).rejects.toThrow(advice)
    expect(await shell(`node --env-file=.env --import ${project}/setup.cjs moves.mjs thread`)).toContain(
      'north preloaded',
    )
  })

  test('may be removed: processes start, threads name the cure, and SIGTERM still works', async () => {
    const program = `${IMPORTS}
      import { rmSync } from 'node:fs'
      rmSync(process.cwd(), { recursive: true })
      await run(async () => {
        console.log('runs in', (await inActor('process', nested)).trim())
        console.log(await inActor('thread', name).catch(String))
        process.kill(process.pid, 'SIGTERM')
        await sleep(60_000).catch(() => new Promise((resolve) => setTimeout(resolve, 300)))
      })`
    await write({ 'removes.mjs': program, 'release/keep': '' })
    const cwd = join(project, 'release')
    const root = await startProgram(join(project, 'removes.mjs'), { cwd, env: { PWD: cwd }, fromModules: true })
    expect(await root.waitForExit(20_000)).toEqual({ code: 143, signal: null })
    expect(root.stdout).toEqual([`runs in ${project}`, expect.stringContaining("use startMethod 'process'")])
    expect(root.stderr).toEqual([expect.stringContaining('the working directory was removed')])
  })
})
