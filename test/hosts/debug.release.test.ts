import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { GREENROOM, PROGRAM, Session } from '../features/debug/support/session.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { ROOT_HOSTS_ACTORS } from '../support/lines.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()

/** Starts the resident root `berlin` on the second host. Returns a function that opens terminals on the first. */
async function startBerlin(machines: Machines, ...flags: string[]): Promise<(...args: string[]) => Session> {
  const [laptop, berlin] = [machines.hosts[0]!, machines.hosts[1]!]
  const args = [
    'up',
    '--name',
    'berlin',
    '--profile',
    'loopback',
    '--listen',
    `${berlin.address}:4001`,
    '--allow-spawn',
    ...flags,
  ]
  await (await machines.start(berlin, 'cli/index.ts', { args })).waitForLine(ROOT_HOSTS_ACTORS, 20_000)
  await machines.greenroom(laptop, 'join', await machines.greenroom(berlin, 'invite'))
  const env = Object.entries(machines.env(laptop)).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${value}`,
  )
  return (...words) => new Session(machines.directory, [...laptop.command, 'env', ...env, ...GREENROOM, ...words])
}

describe.skipIf(reason !== undefined)(
  `debugging across hosts${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(90_000) },
  () => {
    expectNothingLeft()

    test('--allow-spawn alone refuses to debug a placed actor or its child, and both keep running', async () => {
      using machines = startMachines(2)
      using session = (await startBerlin(machines))('run', '--debug', PROGRAM, 'refused')
      const shown = (await session.see(/director>$/)).replaceAll('\n', '')
      expect(shown).toMatch(/miner runs without the debugger.*--allow-debug.*failed: .*no price for gold/)
      expect(shown).toMatch(/owner: .*is refused.*tree: .*is refused/)
      await expect(machines.greenroom(machines.hosts[0]!, 'debug', '--stuck', 'miner')).rejects.toThrow('--allow-debug')
      await session.type('c', /exit code/)
      await session.expectExit(0)
    })

    test('a program debugs the actor that it has placed on a host with --allow-debug', async () => {
      using machines = startMachines(2)
      const open = await startBerlin(machines, '--allow-debug')
      using session = open('run', '--debug', PROGRAM, 'placed', String(deadline(1_000)))
      await session.see(/no price for gold[^]*program.ts:\d+ +director on[^]*miner>$/)
      expect(await session.type('answer 50')).toMatch(/answered: 50[^]*paused[^]*deadline in director/)
      await delay(deadline(1_200))
      expect(await session.type('c')).toMatch(/remote pause: 2[^]*director>$/)
      // Longer than a host waits for a silent owner.
      await delay(5_000)
      await session.type('c', /root pause: 2\nstill there: 3/)
      await session.expectExit(0)
    })

    test('--allow-debug lets another host pause a root, which resumes when the link is cut', async () => {
      using machines = startMachines(2)
      const [laptop, berlin] = [machines.hosts[0]!, machines.hosts[1]!]
      using session = (await startBerlin(machines, '--allow-debug'))('debug', 'berlin')
      await session.see(/berlin>$/)
      await session.type('void setTimeout(() => { debugger }, 100)', /paused[^]*berlin>$/)
      expect(await session.type('6 * 7')).toContain('\n42\n')
      machines.network.split([laptop], [berlin])
      await session.expectExit(1)
      expect(await machines.greenroom(berlin, 'history', '--type', 'act')).toMatch(/debug.*berlin.*prompt/)
    })
  },
)
