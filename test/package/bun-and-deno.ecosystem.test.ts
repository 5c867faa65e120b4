// What docs/reference/launching.md says of Bun and Deno, in the installed package.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { declare, serve } from '../durable/workflow/support.ts'
import { openService } from '../features/pages/support.ts'
import { execute, INSTALL_MS, installTools, newProject } from '../support/installed.ts'
import { COMMAND } from './support/on-node.ts'
import { writeFiles } from './support/workspace.ts'

const PAGE = `import { joinMesh } from 'greenroom/web'
const mesh = await joinMesh({ url: process.argv[2] })
const run = mesh.workflow('doubling', '1')
await run.start(21)
console.log(await run.result())
mesh.close()`
let project: string
let tools: string

beforeAll(async () => {
  tools = await installTools('bun@1.5.0', 'deno@2.9.10')
  project = await newProject()
  await writeFiles(project, { 'import.js': 'await import(process.argv[2])', 'page.js': PAGE })
}, INSTALL_MS)
afterAll(() => rm(project, { recursive: true, force: true }))

async function runTool(name: string, ...args: string[]): Promise<string> {
  const env = { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', NO_COLOR: '1', XDG_CACHE_HOME: join(project, '.cache') }
  return await execute(join(tools, 'node_modules/.bin', name.toLowerCase()), args, project, { env })
}

describe.each([
  ['Bun', ['--no-install']],
  ['Deno', ['run', '--allow-all']],
])('under %s', (name, flags) => {
  const refusal = `needs Node, but this is ${name}`

  test.each(['', '/observe', '/admin', '/store', '/testing', '/bundled'])(
    'greenroom%s is refused by name',
    async (path) => {
      await expect(runTool(name, ...flags, 'import.js', `greenroom${path}`)).rejects.toThrow(refusal)
    },
  )

  test('the command is refused by name', async () => {
    await expect(runTool(name, ...flags, COMMAND, '--help')).rejects.toThrow(refusal)
  })

  test('greenroom/web starts a run and gets its result', async () => {
    const { mesh } = await serve([declare('doubling', (_flow, n: number) => 2 * n, { allow: () => true })])
    await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call doubling#*'] }) })
    expect(await runTool(name, ...flags, 'page.js', service.url)).toBe('42\n')
  })
})

test('bun run starts the command on Node', async () => {
  expect(await runTool('Bun', 'run', 'greenroom', '--help')).toContain('deploy')
})
