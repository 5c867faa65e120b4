// Deploying a folder that has its own installed greenroom, and uses the mesh of its host.
import { mkdtemp, realpath, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { CodeHosts, STEP_MS } from './support/code-hosts.ts'
import { writeFiles } from './support/workspace.ts'

const PORT = '8123'

const work = (edition: string): string =>
  fixtureScript(new URL('fixtures/member/work.ts', import.meta.url)).replace('$EDITION', edition)

const SERVER = fixtureScript(new URL('fixtures/member/server.ts', import.meta.url))

async function installProjects(): Promise<{ workspace: string; bare: string }> {
  const bare = await newProject()
  onTestFinished(() => rm(bare, { recursive: true, force: true }))
  const workspace = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-workspace-')))
  onTestFinished(() => rm(workspace, { recursive: true, force: true }))
  await rename(await newProject({ manifest: { name: 'app', type: 'module' } }), join(workspace, 'app'))
  await writeFiles(workspace, { 'app/server.js': SERVER, 'app/work.js': work('one') })
  return { workspace, bare }
}

test.skipIf(whyNoNetwork() !== undefined)(
  'a folder with its own greenroom serves an entity, a local pool and a remote pool through a rollout',
  { timeout: 2 * INSTALL_MS },
  async () => {
    const { workspace, bare } = await installProjects()
    const hosts = new CodeHosts(['alpha', 'beta'], { workspace, bare })
    const peers = { alpha: await hosts.up('alpha'), beta: await hosts.up('beta') }
    const alpha = hosts.host('alpha')
    const get = (path: string): string => hosts.machines.fetch(alpha, `:${PORT}${path}`).trim()

    // The rollout times out if it waits this long for the pools' blocks, which never return.
    const flags = ['--port', PORT, '--instances', '2', '--drain', '20m', '--trial', '0']
    await hosts.greenroom('deploy', '.', '--on', 'alpha', ...flags)
    expect(get('/library')).toMatch(/copies\/app-[^/]+\/node_modules\/greenroom\//)
    expect(get('/observed')).toBe('pool pool')
    expect(get('/parts')).toBe('dist')
    await writeFiles(workspace, {
      'app/node_modules/.cache/greenroom/of-a-later-run': '',
    })
    expect(await hosts.greenroom('deploy', '.')).toContain('already runs')

    const load = await startProgram(new URL('fixtures/http-load.ts', import.meta.url), {
      args: ['/visit', '/local', '/remote'].map((path) => `http://127.0.0.1:${PORT}${path}`),
      command: alpha.command,
      fromModules: true,
    })
    for (const name of Object.keys(peers)) await load.waitForLine(`edition one on ${name}`)
    await writeFiles(workspace, { 'app/work.js': work('two') })
    const rollout = await hosts.start('deploy', '.')
    expect((await rollout.waitForExit(STEP_MS)).code).toBe(0)
    expect(rollout.stderr.join('\n')).not.toMatch(/--persist|cleared the caches/)
    for (const name of Object.keys(peers)) await load.waitForLine(`edition two on ${name}`)
    load.endInput()
    expect((await load.waitForExit(STEP_MS)).code).toBe(0)
    expect(load.stdout.filter((line) => line.startsWith('failed'))).toEqual([])
    const visits = load.stdout.filter((line) => line.startsWith('visit'))
    expect(get('/visit')).toBe(`visit ${visits.length + 1}`)

    await hosts.greenroom('undeploy', 'app')
    for (const [name, { pid }] of Object.entries(peers)) {
      const isAlone = (): boolean => hosts.machines.network.pidsOn(hosts.host(name)).join() === String(pid)
      await eventually(`only the peer is left on ${name}`, isAlone)
    }
  },
)
