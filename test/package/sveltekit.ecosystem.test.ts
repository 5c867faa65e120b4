// The SvelteKit section of docs/reference/launching.md, in the installed package.
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { type Program, startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { SVELTEKIT } from './support/applications.ts'
import { STEP_MS } from './support/code-hosts.ts'
import { playReload, startReport, untilReport } from './support/report-site.ts'
import { unusedPort } from './support/web-host.ts'
import { writeFiles } from './support/workspace.ts'

const VITE = 'node_modules/vite/bin/vite.js'
const ROUTE = `import { report } from '../../../report.ts'
export const POST = async ({ params }) => Response.json(await report.get(params.id).start(3))
export const GET = async ({ params }) => Response.json(await report.get(params.id).read())`

useRuntimeDir()

async function newApp(): Promise<string> {
  const { 'package.json': manifest, ...files } = SVELTEKIT.files!
  const app = await newProject({ manifest: JSON.parse(manifest!) as { name: string } })
  onTestFinished(() => rm(app, { recursive: true, force: true }))
  const manual = await readFile(join(checkout, 'docs/reference/launching.md'), 'utf8')
  await writeFiles(app, {
    ...files,
    'src/hooks.server.js': /import \{ building[^`]+/.exec(manual)![0].replace('report.js', 'report.ts'),
    'src/report.ts': await readFile(join(checkout, 'examples/recipes/next/report.ts'), 'utf8'),
    'src/routes/reports/[id]/+server.js': ROUTE,
  })
  return app
}

async function startServer(cwd: string, file: string): Promise<[string, Program]> {
  const env = { NODE_ENV: undefined, GREENROOM_MESH: 'reports', HOST: '127.0.0.1', PORT: String(await unusedPort()) }
  const args = file === VITE ? ['dev', '--host', env.HOST, '--port', env.PORT] : []
  return [`http://${env.HOST}:${env.PORT}`, await startProgram(file, { args, cwd, env, fromModules: true })]
}

describe('SvelteKit', { timeout: INSTALL_MS }, () => {
  test('an edit replaces the workflow in the development server', async () => {
    const app = await newApp()
    const [site, server] = await startServer(app, VITE)
    await playReload(site, join(app, 'src/report.ts'), server.stderr)
  })

  test('a build serves runs', async () => {
    const app = await newApp()
    await execute(process.execPath, [VITE, 'build'], app)
    const [site] = await startServer(app, 'build/index.js')
    await startReport(site, 'first')
    await untilReport(site, 'first', { status: 'done' })
  })

  test('a build that has bundled greenroom says what to configure', async () => {
    const app = await newApp()
    await execute('npm', ['pkg', 'delete', 'dependencies'], app)
    await execute(process.execPath, [VITE, 'build'], app)
    const [, server] = await startServer(app, 'build/index.js')
    await server.waitForExit(STEP_MS)
    expect(server.stderr.join('\n')).toMatch(/greenroom.*external/)
  })
})
