import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { type ProfileName, profiles } from '../../discovery/records/profile.ts'
import { goneAfterMs, placementTimes } from '../../nursery/placement/placement-times.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, INSTALL_MS } from '../support/installed.ts'
import { isAlive } from '../support/process-watcher.ts'
import type { Program } from '../support/program.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()

interface Placement extends AsyncDisposable {
  readonly host: Program
  /** The pids of the placed actor and of its owner. */
  readonly pid: number
  readonly ownerPid: number
  readonly rootPid: number
  /** The line that the owner prints when its block has ended. */
  ended(): Promise<string>
}

/** The second machine hosts an actor for the first. */
async function place(
  machines: Machines,
  ofOwner: ProfileName,
  ofHost: ProfileName,
  owner = 'root',
): Promise<Placement> {
  const [home, alpha] = machines.hosts as [Host, Host]
  writeFileSync(
    join(machines.directory, 'stubborn.mjs'),
    fixtureScript(new URL('fixtures/stubborn.ts', import.meta.url), join(checkout, 'index.ts')),
  )
  const up = ['up', '--mesh', 'hosts', '--name', 'alpha', '--profile', ofHost]
  const host = await machines.start(alpha, 'cli/index.ts', {
    args: [...up, '--listen', `/ip4/${alpha.address}/tcp/4001`, '--allow-spawn', machines.directory],
    fromModules: true,
  })
  await host.waitForLine(/it starts actors for/, 30_000)
  const invitation = /greenroom:\S+/.exec(await machines.greenroom(alpha, 'invite', '--mesh', 'hosts'))![0]
  const program = await machines.start(home, 'test/hosts/fixtures/leasing-program.ts', {
    args: [ofOwner, owner],
    env: { GREENROOM_JOIN: invitation },
    fromModules: true,
  })
  const [pid, ownerPid] = (await program.waitForLine(/^placed/, 30_000)).match(/\d+/g)!.map(Number) as [number, number]
  const limitMs = 2 * goneAfterMs(placementTimes(profiles[ofOwner]), 1_000) + 5_000
  return {
    host,
    pid,
    ownerPid,
    rootPid: program.pid,
    ended: async () => await program.waitForLine(/^ended/, limitMs),
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]()
      await host[Symbol.asyncDispose]()
    },
  }
}

function runOn({ command: [ip = '', ...inHost] }: Host, args: readonly string[], input?: string): string {
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }
  return execFileSync(ip, [...inHost, ...args], { env, input, encoding: 'utf8', timeout: deadline(10_000) })
}

/** Resets the matching packets that a machine sends, and drops those that it receives. The other side sees silence. */
function reject(on: Host, sent: string, received: string): void {
  const rules = `table inet lease {
    chain output { type filter hook output priority 0; ${sent} meta l4proto tcp reject with tcp reset; }
    chain input { type filter hook input priority 0; iif != lo ${received} drop; }
  }`
  runOn(on, ['nft', '-f', '-'], `${rules}\n`)
}

describe.skipIf(reason !== undefined)(`the lease of a placed actor${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test.for<[ProfileName, ProfileName]>([
    ['lan', 'lan'],
    ['loopback', 'wan'],
    ['wan', 'loopback'],
  ])(
    'outlasts the actor behind a firewall that rejects: owner %j, host %j',
    { timeout: INSTALL_MS },
    async ([ofOwner, ofHost]) => {
      using machines = startMachines(2)
      await using placement = await place(machines, ofOwner, ofHost)
      const { address } = machines.hosts[1]!
      // The reset of an open connection takes a packet to reject, which a call or a probe of the owner provides.
      reject(machines.hosts[0]!, `ip daddr ${address}`, `ip saddr ${address}`)
      expect(await placement.ended()).toMatch(/the actor is gone: ActorDied.*a firewall rejects/)
    },
  )

  test('is renewed for a busy owner by its root', async () => {
    using machines = startMachines(2)
    await using placement = await place(machines, 'loopback', 'lan', 'child')
    process.kill(placement.ownerPid, 'SIGSTOP')
    await delay(goneAfterMs(placementTimes(profiles.loopback), 1_000) + 1_000)
    process.kill(placement.ownerPid, 'SIGCONT')
    expect(isAlive(placement.pid)).toBe(true)
  })

  test('is not renewed by the root for an owner that alone is cut off', async () => {
    using machines = startMachines(2)
    await using placement = await place(machines, 'loopback', 'loopback', 'child')
    const [home, { address }] = machines.hosts as [Host, Host]
    const sockets = runOn(home, ['ss', '-Htnp', 'dst', address]).split('\n')
    const ofRoot = sockets.filter((line) => line.includes(`pid=${placement.rootPid},`))
    const ports = `{ ${ofRoot.map((line) => /:(\d+) /.exec(line)![1]).join()} }`
    reject(home, `ip daddr ${address} tcp sport != ${ports}`, `tcp dport != ${ports}`)
    expect(await placement.ended()).toMatch(/the actor is gone: ActorDied/)
  })

  test('is waited for when a host on another machine is killed', async () => {
    using machines = startMachines(2)
    await using placement = await place(machines, 'loopback', 'loopback')
    placement.host.kill()
    expect(await placement.ended()).toMatch(/the actor is gone: ActorDied.*it has ended, or a firewall rejects/)
  })
})
