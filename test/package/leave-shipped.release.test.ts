// A host of the installed package, on which Node's compile cache has seen shipped code.
import { randomUUID } from 'node:crypto'
import { globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { fixtureSource, fixtureScript } from '../support/fixture-source.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { isAlive } from '../support/process-watcher.ts'
import { COMMAND } from './support/on-node.ts'
import { unusedPort } from './support/web-host.ts'
import { writeFiles } from './support/workspace.ts'

function filesWith(text: string, folders: readonly string[]): string[] {
  return folders.flatMap((folder) => globSync(join(folder, '**/*'))).filter((file) => hasText(file, text))
}

function hasText(file: string, text: string): boolean {
  try {
    return statSync(file).isFile() && readFileSync(file).includes(text)
  } catch (error) {
    // A running host renames its history's spool each second.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}

test.each(['writable', 'read-only'])(
  'leave removes every copy of shipped source from a host whose install is %s',
  async (install) => {
    const project = await newProject()
    const home = mkdtempSync(join(tmpdir(), 'greenroom-host-'))
    onTestFinished(() => [project, home].forEach((folder) => rmSync(folder, { recursive: true, force: true })))
    const own = join(project, 'node_modules/.cache/greenroom')
    if (install === 'read-only') writeFileSync(join(own, '..'), 'a file where the folder should be')
    const recipe = randomUUID()
    await writeFiles(project, {
      'shop/package.json': '{"name":"shop","type":"module"}',
      'shop/shop.ts': fixtureSource(new URL('fixtures/secret-shop.ts', import.meta.url)).replace('$RECIPE', recipe),
    })
    const folders = { XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, XDG_CONFIG_HOME: home, XDG_CACHE_HOME: home }
    const env = { ...folders, GREENROOM_MESH: 'shop', NODE_COMPILE_CACHE: undefined }
    const greenroom = async (...args: string[]): Promise<string> =>
      await execute(process.execPath, [join(project, COMMAND), ...args], join(project, 'shop'), { env })
    const onHost = [home, join(project, 'node_modules/greenroom'), ...(install === 'writable' ? [own] : [])]

    await greenroom('up', '--name', 'alpha', '--listen', '127.0.0.1:0', '--allow-code', '--detach')
    try {
      await greenroom('deploy', 'shop.ts', '--on', 'alpha', '--trial', '0', '--drain', '1m')
      await greenroom('undeploy', 'shop')
      expect(filesWith(recipe, onHost)).toContainEqual(expect.stringMatching(/[\\/]v\d+\./))
    } finally {
      await greenroom('leave')
    }
    expect(filesWith(recipe, onHost)).toEqual([])
  },
  INSTALL_MS,
)

test(
  'leave stops a deployed folder that has joined the mesh, after its slow request, even if it ignores SIGTERM',
  async () => {
    const project = await newProject()
    const home = mkdtempSync(join(tmpdir(), 'greenroom-host-'))
    onTestFinished(() => [project, home].forEach((folder) => rmSync(folder, { recursive: true, force: true })))
    const pidFile = join(home, 'pid')
    await writeFiles(project, {
      'site/package.json': '{"name":"site","type":"module"}',
      'site/server.js': fixtureScript(new URL('fixtures/slow-site.ts', import.meta.url)).replace('$PID_FILE', pidFile),
    })
    const env = { XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, XDG_CONFIG_HOME: home, GREENROOM_MESH: 'site' }
    const greenroom = async (...args: string[]): Promise<string> =>
      await execute(process.execPath, [join(project, COMMAND), ...args], join(project, 'site'), { env })

    await greenroom('up', '--name', 'alpha', '--listen', '127.0.0.1:0', '--allow-code', '--detach')
    const port = await unusedPort()
    let pid: number
    let answer: Promise<string>
    try {
      await greenroom('deploy', '.', '--on', 'alpha', '--trial', '0', '--port', String(port))
      pid = await eventually('the folder has joined', () => Number(readFileSync(pidFile, 'utf8')), 30_000)
      answer = (await fetch(`http://127.0.0.1:${port}`)).text().catch(String)
    } finally {
      await greenroom('leave')
    }
    expect(await answer).toBe('begun and ended')
    expect(isAlive(pid)).toBe(false)
  },
  INSTALL_MS,
)
