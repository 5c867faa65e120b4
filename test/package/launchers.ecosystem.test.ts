import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { isAlive } from '../support/process-watcher.ts'
import { startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'

const TOOLS = ['esbuild@0.28.2', 'jest@30.5.2', 'pm2@7.1.5', 'tsx@4.23.18', 'vitest@5.1.2']

const JOBS = fixtureScript(new URL('fixtures/launched/jobs.ts', import.meta.url))
const PROGRAM = withJobs(new URL('fixtures/launched/program.ts', import.meta.url))

let project: string

beforeAll(async () => {
  // No "type": this is the CommonJS project that npm init makes.
  project = await newProject({ manifest: { name: 'app' }, packages: TOOLS })
  await mkdir(join(project, 'home'), { mode: 0o700 })
  await write({ 'jobs.mjs': JOBS, 'program.mjs': PROGRAM })
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))
expectNothingLeft()

/** A fixture that imports `jobs.mjs`. */
function withJobs(fixture: URL): string {
  return fixtureScript(fixture).replace('jobs.js', 'jobs.mjs')
}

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
  const watched = withJobs(new URL('fixtures/launched/watched.ts', import.meta.url))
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
    const program = withJobs(new URL('fixtures/launched/cluster.ts', import.meta.url))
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
  const service = fixtureScript(new URL('fixtures/launched/service.ts', import.meta.url))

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
      'jobs.test.ts': fixtureScript(new URL('fixtures/launched/vitest-cases.ts', import.meta.url)),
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
    const tests = withJobs(new URL('fixtures/launched/jest-cases.ts', import.meta.url))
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
    const program = fixtureScript(new URL('fixtures/launched/observes.ts', import.meta.url))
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
      'moves.mjs': withJobs(new URL('fixtures/launched/moves.ts', import.meta.url)),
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
    const program = withJobs(new URL('fixtures/launched/removes.ts', import.meta.url))
    await write({ 'removes.mjs': program, 'release/keep': '' })
    const cwd = join(project, 'release')
    const root = await startProgram(join(project, 'removes.mjs'), { cwd, env: { PWD: cwd }, fromModules: true })
    expect(await root.waitForExit(20_000)).toEqual({ code: 143, signal: null })
    expect(root.stdout).toEqual([`runs in ${project}`, expect.stringContaining("use startMethod 'process'")])
    expect(root.stderr).toEqual([expect.stringContaining('the working directory was removed')])
  })
})
