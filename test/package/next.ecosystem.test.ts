// Long: it installs and builds a project.
// docs/recipes/next.md, in the installed package.
import { cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { joinMesh } from '../../web/index.ts'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { hasChromium, launchBrowser } from '../support/browser.ts'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { type Program, startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { CodeHosts, STEP_MS } from './support/code-hosts.ts'
import { NO_TELEMETRY } from './support/generated-projects.ts'
import { patiently, playReload, REPLACED, replaceIn, startReport, untilReport } from './support/report-site.ts'
import { unusedPort } from './support/web-host.ts'
import { writeFiles } from './support/workspace.ts'

const NEXT = 'node_modules/next/dist/bin/next'
const MANIFEST = {
  name: 'app',
  scripts: { build: 'next build', start: 'next start' },
  dependencies: { next: '16.5.3', pg: '8.23.1', react: '19.3.1', 'react-dom': '19.3.1', swr: '2.5.1' },
  devDependencies: { '@types/node': '26.6.13', '@types/react': '19.3.5', typescript: '5.9.3' },
}
const OFFLINE = {
  ...NO_TELEMETRY,
  NODE_ENV: undefined,
  NODE_OPTIONS: `--import=${new URL('fixtures/loopback-fetch.ts', import.meta.url).href}`,
}
const folders: string[] = []
const servers: Program[] = []
const runtimeDir = useRuntimeDir()

// The servers write to the runtime directory, so they stop before it goes. A SIGKILL would leave the child of `next dev`.
afterEach(async () => {
  for (const server of servers.splice(0)) await stop(server)
})

afterAll(async () => {
  for (const folder of folders) await rm(folder, { recursive: true, force: true })
})

async function newFolder(): Promise<string> {
  folders.push(await mkdtemp(join(tmpdir(), 'greenroom-next-')))
  return folders.at(-1)!
}

async function newApp(): Promise<string> {
  const app = join(await newFolder(), 'app')
  await rename(await newProject({ manifest: MANIFEST }), app)
  await cp(join(checkout, 'examples/recipes/next'), app, { recursive: true })
  return app
}

async function startServer(cwd: string, [file, ...args]: string[], more: object): Promise<[string, Program]> {
  const env = { ...OFFLINE, HOSTNAME: '127.0.0.1', PORT: String(await unusedPort()), ...more }
  const server = await startProgram(file!, { args, cwd, env, fromModules: true })
  servers.push(server)
  return [`http://127.0.0.1:${env.PORT}`, server]
}

async function stop(server: Program): Promise<void> {
  server.kill('SIGTERM')
  await server.waitForExit(STEP_MS)
}

function startDev(app: string, ...flags: string[]): Promise<[string, Program]> {
  return startServer(app, [NEXT, 'dev', '--hostname', '127.0.0.1', ...flags], { GREENROOM_MESH: 'reports' })
}

/** Adds what the recipe's last section describes. Only the copy in `modules` has a pool. */
async function goFurther(app: string): Promise<void> {
  const port = await unusedPort()
  await replaceIn(
    join(app, 'instrumentation.ts'),
    'await joinMesh({ modules: [report] })',
    `const { share, setUp } = await import('./share')
    await joinMesh({ modules: [report, share] })
    await setUp()`,
  )
  await writeFiles(app, {
    'next.config.ts': `export default {
  serverExternalPackages: ['greenroom'],
  output: 'standalone',
  outputFileTracingIncludes: { '/*': ['./tasks.ts'] },
  rewrites: async () => [{ source: '/mesh', destination: 'http://127.0.0.1:${port}/mesh' }],
}`,
    'tasks.ts': `import { expose } from 'greenroom'
export const double = (n: number) => 2 * n
export const tasks = expose(import.meta, { double })`,
    'share.ts': `import { createServer } from 'node:http'
import { acceptPages, type Pool, startPool, workflow } from 'greenroom'
import { double, tasks } from './tasks'
let pool: Pool
export const share = workflow(import.meta, 'share', async (flow) => {
  flow.show(await flow.step('double', () => pool.run(double, 21)))
  throw new Error('insert into shares')
}, { allow: () => true })
export async function setUp() {
  pool = await startPool({ modules: [tasks], size: 1 })
  const authenticate = () => ({ user: 'ada', can: ['call share#*'] })
  await acceptPages(createServer().listen(${port}, '127.0.0.1'), { authenticate, showError: () => false })
}`,
    'app/share/route.ts': `import { share } from '../../share'
export const POST = async () => Response.json(await share.get('1').start())`,
  })
}

describe('in development', { timeout: INSTALL_MS }, () => {
  test('a bundled copy of greenroom names the setting, and so does its build', async () => {
    const app = await newApp()
    await writeFiles(app, { 'next.config.ts': 'export default { typescript: { ignoreBuildErrors: true } }' })
    const advice = "serverExternalPackages: ['greenroom']"
    const [, server] = await startDev(app)
    await server.waitForLine(advice, STEP_MS)
    await stop(server)
    await expect(execute(process.execPath, [NEXT, 'build'], app, { env: OFFLINE })).rejects.toThrow(advice)
  })

  test.each(['--turbopack', '--webpack'])('an edit replaces the workflow under %s', async (bundler) => {
    const app = await newApp()
    const file = join(app, 'report.ts')
    if (bundler === '--webpack') await replaceIn(file, 'import.meta', '{ url: import.meta.url }')
    const [site, server] = await startDev(app, bundler)
    await playReload(site, file, server.stderr)
  })
})

describe('after next build', { timeout: INSTALL_MS }, () => {
  let app: string
  let standalone: string

  beforeAll(async () => {
    app = await newApp()
    await goFurther(app)
    await execute(process.execPath, [NEXT, 'build'], app, { env: OFFLINE })
    // Away from the project, whose node_modules would make up for a missing file.
    standalone = join(await newFolder(), 'standalone')
    await rename(join(app, '.next/standalone'), standalone)
    await cp(join(app, '.next/static'), join(standalone, '.next/static'), { recursive: true })
  }, 2 * INSTALL_MS)

  function startStandalone(store = `sqlite:${join(runtimeDir.path, 'runs.db')}`): Promise<[string, Program]> {
    return startServer(standalone, ['server.js'], { GREENROOM_STORE: store })
  }

  test.skipIf(!hasChromium)('the standalone page starts a run and shows its progress (needs chromium)', async () => {
    const [site] = await startStandalone()
    await untilReport(site, 'first', { status: 'new' })
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    const shown = (): Promise<string | null> => page.textContent('output')
    await page.goto(site)
    await expect.poll(shown, patiently).toBe('new')
    await page.click('button')
    await expect.poll(shown, patiently).toMatch(/page \d of 3/)
    await expect.poll(shown, patiently).toBe('done')
  })

  test("a standalone route's run uses the served copy and its pool, and showError hides its error", async () => {
    const [site, server] = await startStandalone()
    await untilReport(site, 'first', { status: 'new' })
    await fetch(`${site}/share`, { method: 'POST' })
    using page = await joinMesh({ url: `${site.replace('http', 'ws')}/mesh` })
    const states = await Array.fromAsync(page.workflow('share', '1').watch())
    expect(states.at(-1)).toMatchObject({ shown: 42, error: { code: 'INTERNAL_ERROR' } })
    expect(server.stderr.join()).not.toContain(REPLACED)
  })

  test.skipIf(whyNoPostgres())('a run outlives its standalone server (needs PostgreSQL)', async () => {
    await using postgres = await startPostgres({ fsync: false })
    const [site, server] = await startStandalone(postgres.url)
    await startReport(site, 'open')
    await stop(server)
    const [restarted] = await startStandalone(postgres.url)
    await untilReport(restarted, 'open', { status: 'done' })
  })

  test.skipIf(whyNoNetwork())('a deploy serves runs, and a rollout fails no request (needs namespaces)', async () => {
    const bare = await newProject()
    folders.push(bare)
    await replaceIn(join(app, 'next.config.ts'), "output: 'standalone',", '')
    const hosts = new CodeHosts(['alpha'], { workspace: join(app, '..'), bare })
    const { command } = hosts.host('alpha')
    const peer = await hosts.up('alpha', { env: { ...NO_TELEMETRY, NODE_ENV: 'production' } })
    const flags = '--on alpha --port 3000 --assets .next/static --env NEXT_MANUAL_SIG_HANDLE=true'.split(' ')
    await hosts.greenroom('deploy', '.', ...flags, '--trial', '0')

    const url = 'http://127.0.0.1:3000/reports/first'
    const onHost = { command, fromModules: true }
    const load = await startProgram(new URL('fixtures/http-load.ts', import.meta.url), { ...onHost, args: [url] })
    await startProgram('--eval', { ...onHost, args: [`fetch('${url}', { method: 'POST' })`] })
    await load.waitForLine('page ', STEP_MS)
    await hosts.greenroom('deploy', '.', '--env', 'EDITION=2')
    await load.waitForLine('done', STEP_MS)
    load.endInput()
    await load.waitForExit(STEP_MS)
    expect(load.stdout.filter((line) => line.startsWith('failed'))).toEqual([])

    await hosts.greenroom('undeploy', 'app', '--on', 'alpha')
    await expect.poll(() => hosts.machines.network.pidsOn(hosts.host('alpha')), patiently).toEqual([peer.pid])
  })
})
