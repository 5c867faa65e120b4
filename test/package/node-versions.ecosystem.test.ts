import { rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePort, Site } from '../deploy/site.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'
import { COMMAND, describeOnNode } from './support/on-node.ts'

/** The first release of the major version that `engines` names. */
const OLDEST_NODE = '26.0.0'

describe('the package', () => {
  let project: string
  beforeAll(async () => {
    project = await newProject()
  }, INSTALL_MS)
  afterAll(async () => await rm(project, { recursive: true, force: true }))

  describeOnNode(OLDEST_NODE, () => project)

  // The preload reads private fields of Node: a server's `_handle`, and a socket's `_httpMessage` and `parser`.
  test.each([OLDEST_NODE, process.versions.node])(
    'replaces a server under load on Node %s, and waits for a long request but not for a WebSocket',
    async (version) => {
      const node = await nodeBinary(version)
      const env = { XDG_RUNTIME_DIR: project, XDG_STATE_HOME: project, XDG_CONFIG_HOME: project }
      const greenroom = async (...args: string[]): Promise<string> =>
        await execute(node, [COMMAND, ...args, '--mesh', 'rollout'], project, { env, timeout: deadline(60_000) })
      const site = new Site(join(project, version), await freePort())
      const listen = "server.listen(process.env.PORT).on('upgrade', (_, socket) => socket.write(process.versions.node))"
      const flag = JSON.stringify(join(site.folder, 'flag'))
      const routes = `long: async () => { while (!fs.existsSync(${flag})) await delay(20); return delay(500, 'whole') }`

      await greenroom('up', '--name', 'alpha', '--listen', '/ip4/127.0.0.1/tcp/0', '--allow-code', '--detach')
      try {
        const flags = [...site.flags, '--instances', '2', '--health', '/', '--drain', '10m', '--trial', '0']
        await greenroom('deploy', site.write('one', { listen, routes }), ...flags)
        const long = site.get('/long').catch(String)
        const upgraded = connect(site.port, '127.0.0.1')
        upgraded.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n')
        const talk = text(upgraded)
        // The long request goes on until the drain has closed an idle connection.
        connect(site.port, '127.0.0.1').on('close', () => site.put('flag', ''))

        expect(await site.underLoad(() => greenroom('deploy', site.write('two')))).toEqual(['one', 'two'])
        expect(await long).toBe('whole')
        expect(await talk).toBe(version)
        await greenroom('undeploy', 'site')
      } finally {
        await greenroom('leave')
      }
    },
    INSTALL_MS,
  )

  test.each(['18.20.8', '22.18.0', '24.2.0'])(
    'names the Node that it needs on %s',
    async (version) => {
      const node = await nodeBinary(version)
      const entries = ['greenroom', 'greenroom/observe', 'greenroom/store', 'greenroom/testing', 'greenroom/bundled']
      for (const args of [...entries.map((name) => ['--input-type=module', '-e', `import '${name}'`]), [COMMAND, 'up']])
        await expect(execute(node, args, project)).rejects.toThrow(
          `greenroom needs Node 26 or later, but this is Node ${version}.`,
        )
    },
    INSTALL_MS,
  )
})
