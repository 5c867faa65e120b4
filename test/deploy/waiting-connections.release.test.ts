// A proxy does not repeat a request whose connection the kernel has taken, so a host that stops must serve it.
import { once } from 'node:events'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { findActors } from '../../index.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { eventually } from '../support/eventually.ts'
import { freePort, Site } from './site.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()

test.each([
  ['is busy', '/hold'],
  ['restarts after a crash', '/crash'],
])('a host that stops serves the connections that wait for an instance which %s', async (_title, path) => {
  const site = new Site(studio.folder, await freePort())
  const gate = join(studio.folder, 'gate')
  const top = `const gate = ${JSON.stringify(gate)}, hold = () => { while (fs.existsSync(gate)) fs.writeFileSync(gate + '.held', '') }; hold()`
  // Together, these requests take longer than an instance goes on accepting.
  const slow = 'slow: () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 40)'
  await using alpha = await new Host(studio, 'alpha', []).start()
  await command(
    0,
    'deploy',
    site.write('one', { top, routes: `hold, crash: () => process.exit(1), ${slow}` }),
    ...site.flags,
    '--drain',
    '30s',
  )
  writeFileSync(gate, '')
  const first = site.get(path).catch(String)
  await eventually('the instance is held', () => existsSync(`${gate}.held`), 20_000)

  const sockets = Array.from({ length: 50 }, () => connect(site.port, '127.0.0.1'))
  await Promise.all(sockets.map(async (socket) => await once(socket, 'connect')))
  for (const socket of sockets) socket.write('GET /slow HTTP/1.0\r\n\r\n')
  const answers = Promise.all(sockets.map(async (socket) => await text(socket).catch(String)))
  alpha.program.kill('SIGTERM')
  await eventually('the host drains', () => findActors({ where: { groups: [CODE_GROUP] } }).length === 0, 20_000)
  rmSync(gate)

  expect((await answers).filter((answer) => !answer.endsWith('one'))).toEqual([])
  await first
  await alpha.program.waitForExit(30_000)
})
