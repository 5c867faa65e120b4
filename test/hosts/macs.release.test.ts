// Long: one test waits for a dead connection to be noticed. The hosts imitate macOS: no unix sockets, and no TCP table.
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { macosVariables } from '../support/macos.ts'
import { block } from './support/firewall.ts'
import { startMachines } from './support/machines.ts'
import { expectRoute, joinWithChild } from './support/neighbours.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { freeze, GRACE_MS, startRoot, startUp } from './support/routes.ts'

vi.setConfig({ testTimeout: deadline(180_000) })

const reason = whyNoNetwork()
const listen = [':4001']

describe.skipIf(reason !== undefined)(`on Macs${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()
  beforeEach(() => void vi.stubEnv('NODE_OPTIONS', macosVariables()['NODE_OPTIONS']))
  afterEach(() => void vi.unstubAllEnvs())

  test('programs that share a port call each other and their children without the root that has it', async () => {
    using machines = startMachines(1)
    const [mac] = machines.hosts as [Host]
    const up = await startUp(machines, mac)
    const editor = await startRoot(machines, mac, { name: 'editor' })
    await startRoot(machines, mac, { name: 'player' })
    await editor.spawn('editor', 'renderer', { graceMs: GRACE_MS })
    const pairs = [
      ['editor', 'renderer'],
      ['renderer', 'player'],
    ] as const
    for (const [from, to] of pairs) await editor.call(from, 'pidOf', to)
    using _frozen = freeze(up.pid)
    for (const [from, to] of pairs) {
      expect(await editor.call(from, 'routesTo', to)).not.toContain('relayed')
      expect(await editor.call(from, 'outcomeOf', to)).toBe('answered')
    }
  })

  test("a child's calls go around a link that drops packets", async () => {
    using machines = startMachines(3)
    const [hub, one, two] = machines.hosts as [Host, Host, Host]
    await startUp(machines, hub)
    const a = await joinWithChild(machines, one, hub, { name: 'a', listen })
    await joinWithChild(machines, two, hub, { name: 'b', listen })
    await a.call('a-child', 'pidOf', 'b')
    await expectRoute(a, 'a-child', 'b', 'direct')
    using _broken = block(machines.network.router, one, [two], 'drop')
    const isAnswered = async (): Promise<boolean> => (await a.call('a-child', 'outcomeOf', 'b')) === 'answered'
    await eventually('the child is answered', isAnswered, 40_000)
    await expectRoute(a, 'a-child', 'b', 'up1')
  })
})
