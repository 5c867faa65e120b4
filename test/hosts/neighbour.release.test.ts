// Long: each test starts several hosts, and some wait for a dead connection to be noticed.
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { block, closePorts, openOnly, translate } from './support/firewall.ts'
import { startMachines } from './support/machines.ts'
import { expectCalls, expectRoute, joinWithChild } from './support/neighbours.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { freeze, GRACE_MS, mesh, startRoot, startUp } from './support/routes.ts'

const reason = whyNoNetwork()
const listen = [':4001']

describe.skipIf(reason !== undefined)(
  `a shared neighbour${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(240_000) },
  () => {
    expectNothingLeft()

    test.for(['drop', 'reject with tcp reset'] as const)(
      'leads around a broken link until it is mended (%s)',
      async (verdict) => {
        using machines = startMachines(3)
        const [hub, one, two] = machines.hosts as [Host, Host, Host]
        await startUp(machines, hub)
        const a = await joinWithChild(machines, one, hub, { name: 'a', listen })
        const b = await joinWithChild(machines, two, hub, { name: 'b', listen })
        await expectCalls(a, 'a', 'b')
        {
          using _broken = block(machines.network.router, one, [two], verdict)
          for (const [from, to] of [
            ['a', 'b'],
            ['a-child', 'b-child'],
          ] as const)
            await eventually(
              `${from} calls ${to}`,
              async () => (await a.call(from, 'tryCall', to)) === 'answered',
              30_000,
            )
          await expectRoute(a, 'a', 'b', 'up1')
        }
        await expectRoute(a, 'a', 'b', 'direct', 60_000)
        expect([await a.call('a', 'verdicts'), await b.call('b', 'verdicts')]).toEqual([0, 0])
      },
    )

    test("ends the command's call when it freezes, and the mesh has given it up", async () => {
      using machines = startMachines(4)
      const [hub, spare, far, laptop] = machines.hosts as [Host, Host, Host, Host]
      machines.network.split([far], [laptop])
      const up1 = await startUp(machines, hub)
      const join = await machines.greenroom(hub, 'invite', ...mesh)
      await machines.greenroom(spare, 'join', join)
      const relays = { up1, up2: await startUp(machines, spare) }
      const b = await startRoot(machines, far, { name: 'b', join })
      await eventually('b lists both', async () => await b.call('b', 'lists', 'up2'), 30_000)
      await machines.greenroom(laptop, 'join', join)
      const args = ['call', 'b', 'routes#nap', '600000', '0', ...mesh]
      const command = await machines.start(laptop, 'cli/index.ts', { args })
      await eventually('the call runs', async () => (await b.call('b', 'naps')) === 1, 30_000)
      // The command is in no registry, so it has no name.
      const [relay] = await b.call('b', 'relaysTo', '')
      using _frozen = freeze(relays[relay as 'up1' | 'up2'].pid)
      expect((await command.waitForExit(60_000)).code).not.toBe(0)
      expect(command.stderr.join('\n')).toContain(`its relay ${relay}`)
    })

    test('is not used to go around a peer that is only frozen', async () => {
      using machines = startMachines(3)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a', listen })
      await joinWithChild(machines, two, hub, { name: 'b', listen })
      const pid = await a.call('a-child', 'pidOf', 'b-child')
      await expectRoute(a, 'a-child', 'b-child', 'direct')
      const frozen = freeze(pid)
      const call = a.call('a-child', 'outcomeOf', 'b-child')
      // The second dial comes after 15 s at most.
      await delay(20_000).finally(() => frozen[Symbol.dispose]())
      expect(await call).toBe('answered')
      expect(await a.call('a-child', 'relaysTo', 'b-child')).not.toContain('up1')
    })

    test('closes the idle circuits of children, and opens them again', async () => {
      using machines = startMachines(3)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      machines.network.split([one], [two])
      await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a' })
      await joinWithChild(machines, two, hub, { name: 'b' })
      await expectCalls(a, 'a', 'b')
      // The attempts at hole punching use a circuit for its first minute.
      await eventually(
        "only the roots' link is left",
        async () => (await a.call('a', 'circuitsOf', 'up1')) === 1,
        120_000,
      )
      await expectCalls(a, 'a', 'b')
    })

    test('may itself have no port', async () => {
      using machines = startMachines(3)
      const [laptop, one, two] = machines.hosts as [Host, Host, Host]
      machines.network.split([one], [two])
      const a = await startRoot(machines, one, { name: 'a', listen, profile: 'lan' })
      await a.spawn('a', 'a-child', { graceMs: GRACE_MS })
      const join = await machines.greenroom(one, 'invite', ...mesh)
      await machines.greenroom(laptop, 'join', join)
      machines.network.heal()
      const b = await joinWithChild(machines, two, one, { name: 'b', listen })
      await startRoot(machines, laptop, { name: 'laptop' })
      using _broken = block(machines.network.router, one, [two], 'reject with tcp reset')
      await expectRoute(a, 'a', 'b', 'laptop')
      await expectCalls(a, 'a', 'b')
      await expectCalls(b, 'b', 'a')
    })

    test('is left for a direct connection behind two NATs', async () => {
      using machines = startMachines(3)
      const [hub, ...routers] = machines.hosts as [Host, Host, Host]
      const [one, two] = routers.map((router) => machines.network.behind(router)) as [Host, Host]
      for (const router of routers) translate(router)
      await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a', listen })
      await joinWithChild(machines, two, hub, { name: 'b' })
      await expectCalls(a, 'a', 'b')
      await expectRoute(a, 'a', 'b', 'direct', 60_000)
      // Children punch holes of their own, unless their roots were faster and carry them. The calls keep circuits in use.
      await eventually(
        'the neighbour carries nothing',
        async () => {
          await expectCalls(a, 'a', 'b')
          return (await a.call('a', 'circuitsOf', 'up1')) === 0
        },
        60_000,
      )
    })

    test("has a laptop's child dial a host that calls it", async () => {
      using machines = startMachines(2)
      const [server, laptop] = machines.hosts as [Host, Host]
      openOnly(laptop, 1)
      const a = await startRoot(machines, server, { name: 'a', listen, profile: 'lan' })
      await a.spawn('a', 'a-child', { graceMs: GRACE_MS })
      await joinWithChild(machines, laptop, server, { name: 'b' })
      await expectCalls(a, 'a', 'b')
      await expectRoute(a, 'a', 'b-child', 'direct')
      await expectRoute(a, 'a-child', 'b-child', 'direct')
    })

    test('is replaced by another when it freezes, and no end is declared dead', async () => {
      using machines = startMachines(4)
      const [hub, spare, one, two] = machines.hosts as [Host, Host, Host, Host]
      machines.network.split([one], [two])
      const up = await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a' })
      const b = await joinWithChild(machines, two, hub, { name: 'b' })
      await expectCalls(a, 'a', 'b')
      await expectRoute(a, 'a', 'b', 'up1')
      // It comes last, because relays race for a route, and either could win.
      await joinWithChild(machines, spare, hub, { name: 'spare', listen })
      await Promise.all([a.call('a', 'pidOf', 'spare'), b.call('b', 'pidOf', 'spare')])
      using _frozen = freeze(up.pid)
      await expectRoute(a, 'a', 'b', 'spare', 40_000)
      await eventually(
        'the children talk',
        async () => (await a.call('a-child', 'tryCall', 'b-child')) === 'answered',
        30_000,
      )
      const downs = await machines.greenroom(spare, 'events', '--type', 'down', '--json', ...mesh)
      const dead = downs.split('\n').map((line) => JSON.parse(line).actor.name)
      expect(dead).toEqual(['up1'])
    })

    test('may stop without either end taking that for a death', async () => {
      using machines = startMachines(3)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      machines.network.split([one], [two])
      const up = await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a' })
      await joinWithChild(machines, two, hub, { name: 'b' })
      await expectCalls(a, 'a', 'b')
      process.kill(up.pid, 'SIGTERM')
      // A refusal would be a verdict at once, without a suspicion.
      await eventually('b is only suspected', async () => (await a.call('a', 'suspects')).includes('b'), 10_000)
      await up.waitForExit()
      await startUp(machines, hub)
      await eventually('they talk again', async () => (await a.call('a', 'tryCall', 'b')) === 'answered', 30_000)
    })

    test('carries a call that was made while it restarted', async () => {
      using machines = startMachines(3)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      machines.network.split([one], [two])
      const up = await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a', listen })
      const b = await joinWithChild(machines, two, hub, { name: 'b', listen })
      for (const host of [one, two]) closePorts(host, 'drop')
      await expectCalls(a, 'a', 'b')
      process.kill(up.pid, 'SIGTERM')
      await up.waitForExit()
      {
        // So the outcome does not depend on how long the start takes.
        using _a = freeze(a.program.pid)
        using _b = freeze(b.program.pid)
        await startUp(machines, hub)
      }
      expect(await a.call('a', 'tryCall', 'b')).toBe('answered')
      expect([await a.call('a', 'verdicts'), await b.call('b', 'verdicts')]).toEqual([0, 0])
    })

    test('waits for a child that computes for longer than a search lasts', async () => {
      using machines = startMachines(3)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      await startUp(machines, hub)
      const a = await joinWithChild(machines, one, hub, { name: 'a' })
      const b = await joinWithChild(machines, two, hub, { name: 'b' })
      await eventually('the child is listed', async () => await a.call('a', 'lists', 'b-child'))
      const computed = b.call('b-child', 'compute', 15_000)
      expect(await a.call('a', 'knows', 'b-child')).toBe(true)
      expect(await a.call('a-child', 'tryCall', 'b-child')).toBe('answered')
      await computed
    })

    test.for([{ relay: 'off' }, { listen: ['127.0.0.1:0'] }] as const)(
      'does not lead to or from a program with %j',
      async (options) => {
        using machines = startMachines(3)
        const [hub, one, two] = machines.hosts as [Host, Host, Host]
        await startUp(machines, hub)
        const a = await joinWithChild(machines, one, hub, { name: 'a' })
        const b = await joinWithChild(machines, two, hub, { name: 'b', ...options })
        expect(await a.call('a', 'tryCall', 'b')).toMatch(
          /a \(\w+\) has no route to b \(\w+\).*its program has relay: 'off'/,
        )
        expect(await a.call('a-child', 'tryCall', 'b-child')).toMatch(/has no route to b-child.*relay: 'off'/)
        expect(await b.call('b-child', 'tryCall', 'a')).toMatch(
          /has no route to a .*the program of b-child \(\w+\) has relay: 'off'/,
        )
        expect(await a.call('a', 'knows', 'b')).toBe(false)
        expect(await a.call('a', 'suspects')).toEqual([])
        expect([await a.call('a', 'verdicts'), await b.call('b', 'verdicts')]).toEqual([0, 0])
      },
    )

    test("relays nothing with relay: 'off'", async () => {
      using machines = startMachines(3)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      await startUp(machines, hub, '--relay', 'off')
      const a = await joinWithChild(machines, one, hub, { name: 'a' })
      await joinWithChild(machines, two, hub, { name: 'b' })
      expect(await a.call('a', 'tryCall', 'b')).toMatch(/no root relays between the two.*up1 \(\w+\) has relay: 'off'/)
    })
  },
)
