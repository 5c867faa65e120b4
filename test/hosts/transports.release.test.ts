import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { WEBSOCKET_PING_MS } from '../../node/network/transports/websocket-pings.ts'
import { hasLibnng, startForwarder } from '../node/network/transports/support/forwarder.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { execute } from '../support/installed.ts'
import { nginxExample, startNginx } from '../support/nginx.ts'
import { hasTools, type Tool } from '../support/tool.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { firewalledHosts, GRACE_MS, mesh, startRoot, startUp } from './support/routes.ts'

const reason = whyNoNetwork()
const PROXY_TIMEOUT_MS = WEBSOCKET_PING_MS + 1_000

/** Runs nginx with the server block of the guide. */
async function startProxy({ directory }: Machines, host: Host): Promise<Tool> {
  const http = `proxy_read_timeout ${PROXY_TIMEOUT_MS}ms; ${nginxExample('reference/websocket.md')}`
  return await startNginx(directory, host.command, http)
}

describe.skipIf(reason !== undefined)(`a mesh on other transports${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft(10_000)
  afterEach(() => void vi.unstubAllEnvs())

  test('WebSocket passes nginx with TLS, through an idle period and a restart', async ({ skip }) => {
    if (!hasTools('nginx', 'openssl')) skip('needs nginx and openssl')
    using machines = startMachines(2)
    const [one, two] = machines.hosts as [Host, Host]
    for (const host of machines.hosts) machines.network.name(host, 'mesh.example', [one.address])
    const certify =
      'req -x509 -newkey ed25519 -nodes -keyout mesh.key -out mesh.crt -subj /CN=mesh.example -addext subjectAltName=DNS:mesh.example'
    await execute('openssl', certify.split(' '), machines.directory)
    await using nginx = await startProxy(machines, one)
    await using _up = await startUp(
      machines,
      one,
      '--listen',
      'ws://127.0.0.1:4002',
      '--announce',
      'wss://mesh.example/berlin',
    )
    const invitation = await machines.greenroom(one, 'invite', ...mesh)
    await expect(machines.greenroom(two, 'join', invitation)).rejects.toThrow('self-signed certificate')
    vi.stubEnv('NODE_EXTRA_CA_CERTS', join(machines.directory, 'mesh.crt'))
    await machines.greenroom(two, 'join', invitation)

    // Roots probe each other. A subscriber's connection is really idle, and the command fails if it closes.
    await using subscriber = await machines.start(two, 'cli/index.ts', { args: ['subscribe', 'news', ...mesh] })
    await subscriber.waitForLine('subscribed', 20_000)
    const idle = delay(PROXY_TIMEOUT_MS + 1_000)
    const server = await startRoot(machines, one, { name: 'server' })
    const child = await server.spawn('server', 'child', { graceMs: GRACE_MS })
    const client = await startRoot(machines, two, {
      name: 'client',
      join: ['wss://mesh.example/berlin'],
      profile: 'lan',
    })
    expect(await client.call('child', 'pid')).toBe(child)
    await idle
    await machines.greenroom(one, 'publish', 'news', 'still here', ...mesh)
    await subscriber.waitForLine('still here')

    await nginx[Symbol.asyncDispose]()
    await using _nginx = await startProxy(machines, one)
    await eventually('calls work again', async () => (await client.call('child', 'pid')) === child, 30_000)
    await client.stop()
    await server.stop()
  })

  test('two actors meet through an nng forwarder, also after one was killed', async ({ skip }) => {
    if (!hasLibnng) skip('needs libnng-dev')
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    const [front, back] = [`ipc://${machines.directory}/front`, `ipc://${machines.directory}/back`]
    const options = { name: 'server', listen: [`sp+${back}`], announce: [`sp+${front}`], profile: 'lan' } as const
    const server = await startRoot(machines, one, options)
    await using _ = await startForwarder(machines.directory, 'pair', front, back)
    expect((await server.call('server', 'addresses')).join()).not.toContain('%2Fback')
    for (const name of ['first', 'second']) {
      const client = await startRoot(machines, two, { name, join: [`sp+${front}`], profile: 'lan' })
      expect([await client.call('server', 'pid'), await server.call(name, 'pid')]).toEqual([
        server.program.pid,
        client.program.pid,
      ])
      await client.program[Symbol.asyncDispose]()
    }
    await server.stop()
  })
})
