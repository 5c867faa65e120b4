import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  ActorDied,
  failAfter,
  findActor,
  groupMembers,
  moveOnAfter,
  type Nursery,
  observeMesh,
  openNursery,
  type Portal,
  sleep,
} from '../../../index.ts'
import { describeTree } from '../../../observe.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { toldUntil } from '../../support/told-until.ts'
import { within } from '../../support/within.ts'
import { busyLoop, crash, exit, nest, note, Overbooked, whereAmI, write } from '../fixtures/placed.ts'
import { eventuallyGone, modules, rejoin, startHosts, startOwner, swift, useOwner } from './support/hosts.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()
useOwner()

describe('a placed actor', () => {
  test('runs as a child of its host, belongs to its nursery, and ends with it', async () => {
    const { alpha } = await startHosts('alpha')
    let pids: number[] = []
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', {
        modules,
        on: 'alpha',
        statespace: { seats: 3, when: new Map([[1, new Date(0)]]) },
        tags: ['bowler'],
        version: '7',
      })
      const here = await portal.run(whereAmI)
      expect(here).toMatchObject({ name: 'walter', id: portal.id, parent: alpha.pid })
      expect(here.statespace).toEqual({ seats: 3, when: new Map([[1, new Date(0)]]) })
      pids = [here.pid, await portal.run(nest, 'donny')]
      expect(pids.every(isAlive)).toBe(true)
      await eventually('it is found', async () => (await findActor('walter'))?.id === portal.id)
      await eventually('so is what it has started', async () => (await findActor('donny')) !== undefined)
      const [child] = nursery.report.children
      expect(child).toMatchObject({
        pid: here.pid,
        hostingRoot: { name: 'alpha', id: alpha.id },
        startMethod: 'process',
      })
      nursery.cancel()
    })
    expect(isAlive(pids[0]!)).toBe(false)
    for (const pid of pids) await eventuallyGone(pid)
    await eventually('its name is gone', async () => (await findActor('walter')) === undefined)
  })

  test('appears in the tree of its owner, with its descendants', async () => {
    const { alpha } = await startHosts('alpha')
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
      await portal.run(nest, 'donny')
      const tree = await describeTree()
      const [child] = tree.nurseries[0]?.children ?? []
      expect(child).toMatchObject({ name: 'walter', hostingRoot: { name: 'alpha', id: alpha.id } })
      expect(child?.actor?.nurseries[0]?.children[0]?.name).toBe('donny')
      nursery.cancel()
    })
  })

  test('sends all of its output to its owner', async () => {
    await startHosts('alpha')
    const lines: string[] = []
    const restore = redirectLogs((line) => lines.push(line))
    await rejoin({ name: 'owner', logLevel: 'info' })
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', { modules, on: 'alpha', stdio: 'log' })
      await portal.run(write, 'mark it zero')
      await eventually('it is here', () => lines.some((line) => line.endsWith('output: walter: mark it zero')))
      await eventually('so is the other', () => lines.some((line) => line.endsWith('walter: mark it zero, loudly')))
      for (let i = 0; i < 200; i++) await portal.run(write, `frame ${i}`)
      nursery.cancel()
    })
    restore()
    expect(lines.filter((line) => /walter: frame \d+$/.test(line))).toHaveLength(200)
  })

  test('has its log lines followed by an observer, each with its call', async () => {
    await startHosts('alpha')
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
      await using observer = await observeMesh()
      const reading = toldUntil(
        observer.logs({ follow: true, actors: ['walter'] }),
        (all) => all.filter((line) => 'text' in line && line.area === 'actor').length === 2,
      )
      for (const line of ['the paint is wet', 'the paint is dry']) await portal.run(note, line)
      const own = (await reading).flatMap((line) => ('text' in line && line.area === 'actor' ? [line] : []))
      expect(own.map(({ text }) => text)).toEqual(['the paint is wet', 'the paint is dry'])
      expect(own[0]).toMatchObject({ actor: { id: portal.id }, level: 'error', call: { functionId: 'placed#note' } })
      nursery.cancel()
    })
  })

  test('reports an exit code, an uncaught error or a kill to its owner as ActorDied', async () => {
    await startHosts('alpha')
    const ends: [(portal: Portal<never>) => Promise<unknown>, RegExp, unknown][] = [
      [async (portal) => await portal.run(exit, 7), /exited with code 7 \(on alpha\)/, undefined],
      [
        async (portal) => await portal.run(crash),
        /Overbooked: nobody catches this \(uncaught\)/,
        expect.any(Overbooked),
      ],
      [
        async (portal) => process.kill((await portal.run(whereAmI)).pid, 'SIGKILL'),
        /killed by SIGKILL \(on alpha\)/,
        undefined,
      ],
    ]
    for (const [end, how, cause] of ends) {
      const error = await failureOf(
        openNursery(async (nursery) => {
          const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
          await end(portal)
          await sleep(600_000)
        }),
      )
      expect(error).toBeInstanceOf(ActorDied)
      expect((error as Error).message).toMatch(how)
      expect((error as Error).cause).toEqual(cause)
    }
  })

  test('that ignores its cancel is killed by its host, step by step', async () => {
    await startHosts('alpha')
    let nursery: Nursery | undefined
    let pid = 0
    await openNursery(
      async (opened) => {
        nursery = opened
        const portal = await nursery.startActor('deaf', { modules, on: 'alpha' })
        ;({ pid } = await portal.run(whereAmI))
        const file = join(runtimeDir.path, 'deaf')
        void portal.run(busyLoop, file).catch(() => {})
        await eventually('it is deaf', () => existsSync(file))
        nursery.cancel()
      },
      { graceMs: 200 },
    )
    expect(isAlive(pid)).toBe(false)
    expect(nursery!.report.children[0]?.steps.map(({ step }) => step).slice(0, 2)).toEqual(['cancel', 'SIGTERM'])
  })
})

describe('a host', () => {
  test('that leaves stops its actors, and their supervisor restarts them elsewhere', async () => {
    const { alpha, beta } = await startHosts('alpha', 'beta')
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('phoenix', { modules, on: ['alpha', 'beta'] })
      const before = await portal.run(whereAmI)
      const [first, second] = before.parent === alpha.pid ? [alpha, beta] : [beta, alpha]
      first.kill('SIGTERM')
      await first.waitForExit()
      expect(isAlive(before.pid)).toBe(false)
      await eventually('it is restarted', () => nursery.report.children[0]?.restartCount === 1)
      expect((await within('a call', portal.run(whereAmI), 10_000)).parent).toBe(second.pid)
      expect(nursery.report.children[0]?.restarts[0]?.why).toContain('is stopping it: its host is leaving')
      nursery.cancel()
    }, swift)
  })

  test('that is killed takes its actors with it, and their supervisor restarts them elsewhere at once', async () => {
    const { alpha, beta } = await startHosts('alpha', 'beta')
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('phoenix', { modules, on: { where: {} } })
      const before = await portal.run(whereAmI)
      const [first, second] = before.parent === alpha.pid ? [alpha, beta] : [beta, alpha]
      const killedAt = performance.now()
      first.kill('SIGKILL')
      await eventuallyGone(before.pid)
      // A call on a connection whose end has not been read yet may have run, so it would not be sent again.
      await eventually('its connection has closed', () => !currentRuntime().network.isConnected(before.id))
      const whileItIsDown = portal.run(whereAmI)
      await eventually('it is restarted', () => nursery.report.children[0]?.restartCount === 1)
      expect(performance.now() - killedAt).toBeLessThan(deadline(3_000))
      expect((await within('a call', whileItIsDown, 10_000)).parent).toBe(second.pid)
      expect(nursery.report.children[0]?.restarts[0]?.why).toMatch(/its hosting root \w+ has ended/)
      nursery.cancel()
    }, swift)
  })
})

describe('an owner', () => {
  test('that is killed takes its placed actors with it', async () => {
    await startHosts('alpha')
    const { owner, pid } = await startOwner()
    expect(isAlive(pid)).toBe(true)
    owner.kill('SIGKILL')
    await eventuallyGone(pid)
  })

  test('that cancels a spawn at any moment leaves nothing behind', async () => {
    await startHosts('alpha')
    for (const ms of [0, 1, 3, 10, 30, 60, 100, 150]) {
      const { cancelled } = await moveOnAfter(ms, async () => {
        await openNursery(async (nursery) => {
          await nursery.startActor(`after ${ms}`, { modules, on: 'alpha' })
          await sleep(600_000)
        })
      })
      expect(cancelled).toBe(true)
    }
    await failAfter(deadline(3_000), async () => {
      while (groupMembers('greenroom:hosts').length === 0 || (await findActor('after 150')) !== undefined)
        await sleep(10)
    })
  })

  test('may be the host itself', async () => {
    await rejoin({ name: 'both', allowSpawn: true, logLevel: 'error' })
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', { modules, on: 'both' })
      expect((await portal.run(whereAmI)).parent).toBe(process.pid)
      nursery.cancel()
    })
  })
})
