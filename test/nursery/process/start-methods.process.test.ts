import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import {
  ActorDied,
  cancelScope,
  findActor,
  findActors,
  InvalidArgument,
  joinMesh,
  type JoinedMesh,
  type MeshOptions,
  type Nursery,
  type NurseryReport,
  openNursery,
  sleep,
  type Strategy,
  waitForActor,
} from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { MAX_OUTPUT_LINE } from '../../../nursery/process/actor-output.ts'
import { MIN_MEMORY_MB } from '../../../nursery/process/limits.ts'
import { REFILL_MS } from '../../../nursery/process/warm-pool.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { isAlive, watchProcesses } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { warmedUp } from '../../support/warmed-up.ts'
import {
  callNative,
  heapLimits,
  hoard,
  hoardBuffers,
  leaveBehind,
  methods,
  priority,
  questionsAsked,
  spin,
  startBelow,
  startProcessBelow,
  surroundings,
  where,
  whereBelow,
  whoIsThere,
  type Whereabouts,
} from '../fixtures/start-methods.ts'
import { fakeClock } from '../../../testing/index.ts'
import { deadline } from '../../support/headroom.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const modules = [methods]

/** A mesh whose warm processes wait for their names. */
async function warmMesh(options: MeshOptions = {}): Promise<JoinedMesh> {
  const mesh = await joinMesh({ startMethod: 'warm', ...options })
  await warmedUp(options.warmActors)
  return mesh
}

test.each(['process', 'warm', 'thread'] as const)(
  'an actor that nobody has called ends without force: %s',
  async (startMethod) => {
    await using _mesh = await joinMesh({ startMethod, warmActors: 1 })
    if (startMethod === 'warm') {
      // the first one fills the pool
      await openNursery(async (nursery) => {
        await nursery.startActor('cold')
        await warmedUp(1)
        nursery.cancel()
      })
    }
    let read: (() => NurseryReport) | undefined
    await openNursery(
      async (nursery) => {
        await nursery.startActor('uncalled')
        nursery.cancel()
        read = () => nursery.report
      },
      { graceMs: deadline(5_000) },
    )
    expect(read!().children.map(({ steps }) => steps.map(({ step }) => step))).toEqual([['cancel']])
  },
)

test.each(['process', 'warm', 'thread'] as const)(
  'the lane to a new actor opens before the first call: %s',
  async (startMethod) => {
    await using _mesh = await joinMesh({ startMethod })
    if (startMethod === 'warm') await warmedUp()
    await openNursery(async (nursery) => {
      const { id } = await nursery.startActor('new', { modules })
      const streams = (): number =>
        currentRuntime()
          .network.connections()
          .reduce((sum, { peer, streams }) => sum + (peer === id ? streams : 0), 0)
      // that of discovery, and a lane
      await eventually('there are two streams', () => streams() === 2)
      nursery.cancel()
    })
  },
)

describe('a warm actor', () => {
  test('runs in a process from the pool', async () => {
    const watcher = watchProcesses()
    await using _mesh = await warmMesh()
    const before = watcher.list().map(({ pid }) => pid)
    expect(before).toHaveLength(2)
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('early', { modules })
      const { name, pid } = await portal.run(where)
      expect(name).toBe('early')
      expect(before).toContain(pid)
      nursery.cancel()
    })
  })

  test('has the directory and the environment of its start, not those in which its process was booted', async () => {
    const directory = process.cwd()
    process.env['GREENROOM_TEST_OLD'] = 'old'
    await using _mesh = await warmMesh({ warmActors: 1 })
    process.env['GREENROOM_TEST_NEW'] = 'new'
    delete process.env['GREENROOM_TEST_OLD']
    process.chdir(runtime.path)
    try {
      await openNursery(async (nursery) => {
        const portal = await nursery.runInActor('late', surroundings, ['GREENROOM_TEST_NEW', 'GREENROOM_TEST_OLD'])
        expect(await portal.result()).toEqual([process.cwd(), 'new', undefined])
      })
    } finally {
      process.chdir(directory)
      delete process.env['GREENROOM_TEST_NEW']
    }
  })

  test('has a process of its own, which is not used again, and the pool is refilled to its bound', async () => {
    await using _mesh = await warmMesh({ warmActors: 1 })
    const pids = new Set<number>()
    for (let i = 0; i < 3; i++) {
      await openNursery(async (nursery) => {
        const portal = await nursery.startActor('once', { modules })
        pids.add((await portal.run(where)).pid)
        nursery.cancel()
      })
      await warmedUp(1)
    }
    expect(pids.size).toBe(3)
  })

  test.each([1, 5])('serves its first calls before the pool is refilled, with %i started at once', async (count) => {
    const watcher = watchProcesses()
    const pids = (): Set<number> => new Set(watcher.list().map(({ pid }) => pid))
    await using _mesh = await warmMesh({ warmActors: count })
    const pool = pids()
    await openNursery(async (nursery) => {
      using clock = fakeClock()
      const portals = await Promise.all(Array.from({ length: count }, () => nursery.startActor('new', { modules })))
      const actors = await Promise.all(portals.map((portal) => portal.run(where)))
      expect(new Set(actors.map(({ pid }) => pid))).toEqual(pool)
      await clock.advance(REFILL_MS - 1)
      expect(pids()).toEqual(pool)
      await clock.advance(1)
      await warmedUp(count)
      expect(pids().size).toBe(2 * count)
      nursery.cancel()
    })
  })

  test('knows the registry and is registered when its start returns', async () => {
    await using _mesh = await warmMesh({ warmActors: 4 })
    await openNursery(async (nursery) => {
      const names = ['root']
      for (const name of ['a', 'b', 'c', 'd']) {
        const portal = await nursery.startActor(name, { modules })
        names.push(name)
        expect(findActors().map(({ name }) => name)).toEqual(names)
        expect(await portal.run(whoIsThere)).toEqual(names)
      }
      nursery.cancel()
    })
  })

  test('starts without pulling the registry from its parent', async () => {
    await using _mesh = await warmMesh({ warmActors: 1 })
    await openNursery(async (nursery) => {
      // on a machine that is so busy that what it was told is out of date it asks after all
      await eventually('one has not asked', async () => {
        await warmedUp(1)
        const portal = await nursery.startActor('new', { modules })
        const asked = await portal.run(questionsAsked)
        await portal.cancelActor()
        return asked === 0
      })
      nursery.cancel()
    })
  })

  test('is in the registry of its parent when whenRegistered resolves, and not before its start', async () => {
    await using _mesh = await joinMesh({ startMethod: 'warm', warmActors: 1 })
    const { network, discovery } = currentRuntime()
    const peers: string[] = []
    const unlisten = network.onConnect((peer) => peers.push(peer))
    await warmedUp(1)
    unlisten()
    await openNursery(async (nursery) => {
      const isKnown = (): boolean => findActors('new').some(({ id }) => id === peers[0])
      const met = discovery.whenRegistered(peers[0]!).then(isKnown)
      expect(isKnown()).toBe(false)
      await nursery.startActor('new', { modules })
      expect(await met).toBe(true)
      nursery.cancel()
    })
  })

  test('is stopped when its start is cancelled before it registered', async () => {
    await using _mesh = await joinMesh({ startMethod: 'warm', warmActors: 1 })
    const { discovery } = currentRuntime()
    const starts: [Strategy, (nursery: Nursery) => Promise<unknown>][] = [
      ['one-cancels-all', async (nursery) => await nursery.startActor('late')],
      ['one-for-one', async (nursery) => await nursery.startActor('late')],
      ['one-cancels-all', async (nursery) => await nursery.runInActor('late', where)],
    ]
    for (const [strategy, start] of starts)
      await openNursery(
        async (nursery) => {
          const { cancelled } = await cancelScope(async (scope) => {
            vi.spyOn(discovery, 'whenRegistered').mockImplementationOnce(async () => {
              scope.cancel()
              await new Promise(() => {})
            })
            await start(nursery)
          })
          expect(cancelled).toBe(true)
          expect(nursery.report.children).toMatchObject([{ name: 'late', outcome: 'cancelled' }])
        },
        { strategy },
      )
  })

  test('learns of siblings that started at the same time', async () => {
    await using _mesh = await warmMesh({ warmActors: 4 })
    await openNursery(async (nursery) => {
      const names = ['a', 'b', 'c', 'd']
      const portals = await Promise.all(names.map((name) => nursery.startActor(name, { modules })))
      for (const portal of portals)
        await eventually('it knows all', async () => (await portal.run(whoIsThere)).length === names.length + 1)
      nursery.cancel()
    })
  })

  test('is not in the registry while it is in the pool', async () => {
    await using _mesh = await warmMesh()
    expect([...currentRuntime().discovery.state.registry.actors()].map(({ name }) => name)).toEqual(['root'])
  })

  test('falls back to a new process when the pool is empty', async () => {
    await using _mesh = await warmMesh({ warmActors: 1 })
    await openNursery(async (nursery) => {
      const portals = await Promise.all(['a', 'b', 'c'].map((name) => nursery.startActor(name, { modules })))
      const all = await Promise.all(portals.map((portal) => portal.run(where)))
      expect(all.map(({ name }) => name)).toEqual(['a', 'b', 'c'])
      expect(new Set(all.map(({ pid }) => pid)).size).toBe(3)
      nursery.cancel()
    })
  })

  test('is not given a process that was killed while it waited', async () => {
    const watcher = watchProcesses()
    await using _mesh = await warmMesh({ warmActors: 1 })
    process.kill(watcher.list()[0]!.pid, 'SIGKILL')
    await warmedUp(0)
    await openNursery(async (nursery) => {
      expect((await (await nursery.startActor('next', { modules })).run(where)).name).toBe('next')
      nursery.cancel()
    })
  })

  test('is called as any other when its connections were lost while it waited', async () => {
    await using _mesh = await joinMesh({ startMethod: 'warm', warmActors: 1 })
    const { network } = currentRuntime()
    const peers: string[] = []
    const unlisten = network.onConnect((peer) => peers.push(peer))
    await warmedUp(1)
    unlisten()
    expect(peers).toHaveLength(1)
    const connection = await network.connect(peers[0]!, [])
    connection.abort(new Error('the cable was cut'))
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('cut', { modules })
      expect((await portal.run(where)).name).toBe('cut')
      expect(portal.id).toBe(peers[0])
      nursery.cancel()
    })
  })

  test('starts its own actors by the same method', async () => {
    await using _mesh = await warmMesh()
    await openNursery(async (nursery) => {
      const [above, below] = await (await nursery.startActor('above', { modules })).run(whereBelow)
      expect(below!.pid).not.toBe(above!.pid)
      nursery.cancel()
    })
  })
})

describe('an actor that is a thread', () => {
  test('shares the process, and is a member of the mesh of its own', async () => {
    await using mesh = await joinMesh({ startMethod: 'thread' })
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('thread', { modules })
      const here = await portal.run(where)
      expect(here).toMatchObject({ name: 'thread', pid: process.pid })
      expect(here.threadId).toBeGreaterThan(0)
      expect(here.id).not.toBe(mesh.actor.id)
      expect(findActors('thread').map(({ id }) => id)).toEqual([here.id])
      nursery.cancel()
    })
  })

  test('starts its own actors as threads too', async () => {
    await using _mesh = await joinMesh({ startMethod: 'thread' })
    await openNursery(async (nursery) => {
      const [above, below] = await (await nursery.startActor('above', { modules })).run(whereBelow)
      expect([above!.pid, below!.pid]).toEqual([process.pid, process.pid])
      expect(below!.threadId).not.toBe(above!.threadId)
      nursery.cancel()
    })
  })

  test('starts no process, which nobody could reap when the thread is ended by force', async () => {
    await using _mesh = await joinMesh({ startMethod: 'thread' })
    const error = await failureOf(
      openNursery(async (nursery) => await (await nursery.startActor('above', { modules })).run(startProcessBelow)),
    )
    expect((error as Error).cause).toBeInstanceOf(InvalidArgument)
    expect((error as Error).message).toContain("'below' cannot be a process, because its parent is a thread")
  })

  test('is terminated when it is blocked, together with its own threads', async () => {
    await using _mesh = await joinMesh({ startMethod: 'thread' })
    let below: Whereabouts | undefined
    await openNursery(
      async (nursery) => {
        const portal = await nursery.startActor('deaf', { modules })
        void portal.run(startBelow).catch(() => {})
        await using child = await waitForActor('below')
        below = await child.run(where)
        void portal.run(spin).catch(() => {})
        await sleep(50)
        nursery.cancel()
      },
      { graceMs: 300 },
    )
    await eventually('it is gone', async () => (await findActor('below')) === undefined)
    expect(below!.pid).toBe(process.pid)
  })

  test('is ended by force when a synchronous call of native code returns, which nothing interrupts', async () => {
    await using _mesh = await joinMesh({ startMethod: 'thread', logLevel: 'error' })
    const [begun, goOn] = [join(runtime.path, 'begun'), join(runtime.path, 'go on')]
    let read: (() => NurseryReport) | undefined
    const ending = openNursery(
      async (nursery) => {
        read = () => nursery.report
        const portal = await nursery.startActor('native', { modules })
        portal.run(callNative, begun, goOn).catch(() => {})
        await eventually('it is in the call', () => existsSync(begun))
        nursery.cancel()
      },
      { graceMs: 40 },
    )
    const child = () => read?.().children[0]
    await eventually('all force was used', () => child()?.steps.some(({ step }) => step === 'SIGKILL'))
    expect(child()?.outcome).toBe('running')
    writeFileSync(goOn, '')
    await ending
    expect(child()?.endedAt).toBeDefined()
  })
})

describe('limits', () => {
  test.each([
    ['process', hoard, 200],
    ['process', hoardBuffers, 200],
    ['thread', hoard, MIN_MEMORY_MB],
  ] as const)(
    'a %s that runs %o over its memory dies with an error that says so',
    async (startMethod, fn, memoryMb) => {
      await using _mesh = await joinMesh()
      const error = await failureOf(
        openNursery(async (nursery) => {
          const portal = await nursery.startActor('hoarder', { modules, startMethod, limits: { memoryMb } })
          await portal.run(fn)
        }),
      )
      expect(error).toBeInstanceOf(ActorDied)
      expect((error as Error).message).toMatch(
        new RegExp(`hoarder .* it exceeded its limit of ${memoryMb} MiB of memory`),
      )
    },
  )

  test('a memory limit is not inherited by children', async () => {
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      const portal = await nursery.runInActor({ name: 'limited', limits: { memoryMb: 200 } }, heapLimits)
      const [own = 0, below] = await portal.result()
      expect(below).toBeGreaterThan(own)
    })
  })

  test('nice is the priority of the whole process', async () => {
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('polite', { modules, limits: { nice: 7 } })
      expect(await portal.run(priority)).toBe(7)
      nursery.cancel()
    })
  })
})

describe('the output of an actor', () => {
  test.each(['process', 'thread'])('has its name before each line when a %s has stdio prefix', async (method) => {
    await using program = await startProgram(new URL('../fixtures/start-methods.ts', import.meta.url), {
      args: [method, 'prefix'],
    })
    expect((await program.waitForExit(20_000)).code).toBe(0)
    expect(program.stdout).toEqual(['[speaker] one', '[speaker] two', '[speaker] half a line'])
    expect(program.stderr).toContain('[speaker] to stderr')
  })

  test.each(['process', 'thread'])('goes to the log when a %s has stdio log', async (method) => {
    await using program = await startProgram(new URL('../fixtures/start-methods.ts', import.meta.url), {
      args: [method, 'log'],
    })
    expect((await program.waitForExit(20_000)).code).toBe(0)
    expect(program.stdout).toEqual([])
    const logged = program.stderr.filter((line) => line.includes('output: speaker:'))
    expect(logged.map((line) => line.replace(/^\S+ (\w+) .*speaker: /, '$1 '))).toEqual(
      expect.arrayContaining(['INFO one', 'INFO two', 'INFO half a line', 'WARN to stderr']),
    )
  })

  test('does not delay the nursery when a detached process holds the pipes', async () => {
    await using _mesh = await joinMesh()
    const pipes = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'PipeWrap').length
    const before = pipes()
    const pid = await openNursery(async (nursery) => {
      const portal = await nursery.startActor('careless', { modules, stdio: 'prefix' })
      const left = await portal.run(leaveBehind)
      nursery.cancel()
      return left
    })
    await eventually('its pipes are let go', () => pipes() <= before)
    expect(isAlive(pid)).toBe(true)
    process.kill(pid)
    await eventually('it is gone', () => !isAlive(pid))
  })

  test('is cut into several lines when a line has no end', async () => {
    await using program = await startProgram(new URL('../fixtures/start-methods.ts', import.meta.url), {
      args: ['process', 'prefix', String(MAX_OUTPUT_LINE + 10)],
    })
    expect((await program.waitForExit(20_000)).code).toBe(0)
    expect(program.stdout.map((line) => line.length - '[speaker] '.length)).toEqual([MAX_OUTPUT_LINE, 10])
  })

  test.each(['process', 'warm'] as const)('an actor started by %s shows its name to ps', async (startMethod) => {
    await using _mesh = await (startMethod === 'warm' ? warmMesh() : joinMesh())
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('in the limelight', { modules })
      const { pid } = await portal.run(where)
      const { stdout } = spawnSync('ps', ['-o', 'args=', '-p', String(pid)], { encoding: 'utf8' })
      expect(stdout.trim()).toBe('greenroom: in the limelight')
      nursery.cancel()
    })
  })
})
