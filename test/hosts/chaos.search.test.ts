import { describe, expect, test } from 'vitest'
import type { ChaosOptions } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import type { Program } from '../support/program.ts'
import type { ChaosFindings } from './fixtures/chaos-driver.ts'
import { startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const ACTORS = 9
const RUNS: ChaosOptions[] = [
  { seed: 1, count: 100, maxFaultMs: 60, pauseMs: 0 },
  // This seed hits each root for longer than the others wait for it.
  { seed: 876, count: 3, kinds: ['freeze', 'partition'], maxFaultMs: 7_000, pauseMs: 0 },
  { seed: 2, count: 1, kinds: ['kill'], killRoots: true, where: { tags: ['rome'] } },
  { seed: 3, count: 96, maxFaultMs: 60, pauseMs: 0 },
]

describe.skipIf(reason !== undefined)(`chaos on three hosts${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('every death in a run of 200 faults names its fault as the cause', { timeout: deadline(600_000) }, async () => {
    using machines = startMachines(3)
    const [berlin, paris, rome] = machines.hosts as [Host, Host, Host]
    const up = async (host: Host, name: string, ...more: string[]): Promise<Program> => {
      const flags = `--name ${name} --tag ${name} --listen /ip4/${host.address}/tcp/4001 --allow-spawn --allow-chaos`
      const args = ['up', '--mesh', 'hosts', '--profile', 'loopback', ...flags.split(' '), ...more]
      const peer = await machines.start(host, 'cli/index.ts', { args })
      await peer.waitForLine(ROOT_IS_UP, 30_000)
      return peer
    }
    const first = await up(paris, 'paris')
    const [invitation] = /^greenroom:.*/m.exec(await machines.greenroom(paris, 'invite', '-m', 'hosts', '--uses', '2'))!
    const doomed = await up(rome, 'rome', '--join', invitation)
    const env = { GREENROOM_JOIN: invitation }
    const owner = await machines.start(berlin, 'test/hosts/fixtures/chaos-owner.ts', { args: [berlin.address], env })
    const driver = await machines.start(paris, 'test/hosts/fixtures/chaos-driver.ts', {
      args: [JSON.stringify([ACTORS, RUNS])],
    })
    const [line, restarted] = await Promise.all([
      driver.waitForLine(/^\{"/, 500_000),
      doomed.waitForExit(500_000).then(async () => await up(rome, 'rome')),
    ])

    const { outcomes, recorded, deaths, others } = JSON.parse(line) as ChaosFindings
    expect(deaths.filter(({ fault, cause }) => fault !== cause)).toEqual([])
    expect(others.filter(({ cause }) => !cause.startsWith('fault '))).toEqual([])
    expect(outcomes.filter((outcome) => outcome !== 'recovered')).toEqual([])
    expect(recorded).toBe(200)
    expect(new Set(deaths.map(({ fault }) => fault.split(' ')[1]))).toEqual(new Set(['kill', 'freeze', 'partition']))
    // The short freezes and partitions end nobody, so each long one must.
    for (const number of [1, 2, 3])
      expect(deaths.map(({ fault }) => fault)).toContainEqual(expect.stringContaining(`(seed 876, fault ${number})`))
    expect(deaths.length).toBeGreaterThan(60)
    for (const root of [owner, first, restarted]) {
      root.kill('SIGTERM')
      await root.waitForExit()
    }
  })
})
