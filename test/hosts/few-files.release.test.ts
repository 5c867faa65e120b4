import { execFileSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { startMachines } from './support/machines.ts'
import { whyNoNetwork } from './support/network.ts'

/** Longer than every timer that opens a file or a socket. The slowest is that of multicast DNS, with 5 s. */
const ALL_TIMERS_MS = 7_000

expectNothingLeft()

test.skipIf(whyNoNetwork() !== undefined)(
  'a peer on all interfaces outlasts a time without file descriptors (needs root)',
  async () => {
    using machines = startMachines(1)
    const host = machines.hosts[0]!
    const listen = ['--listen', '/ip4/0.0.0.0/tcp/4001', '/ip4/0.0.0.0/tcp/4002/ws']
    const args = ['up', '--mesh', 'hosts', '--name', 'alpha', '--mdns', '--metrics', ':9464', ...listen]
    const peer = await machines.start(host, 'cli/index.ts', { args })
    await peer.waitForLine(ROOT_IS_UP, 30_000)
    const limit = (files: number): unknown => execFileSync('prlimit', ['--pid', String(peer.pid), `--nofile=${files}:`])
    limit(10)
    await delay(ALL_TIMERS_MS)
    limit(1_024)
    expect(await machines.greenroom(host, 'members', '--mesh', 'hosts')).toContain('alpha')
    limit(10)
    peer.kill('SIGTERM')
    expect(await peer.waitForExit()).toEqual({ code: 143, signal: null })
    expect(peer.stderr.join('\n')).not.toMatch(/^\s+at /m)
  },
)
