import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { joinMesh, observeMesh } from '../../../index.ts'
import {
  type ActorVitals,
  discovery,
  describeTree,
  type LogLine,
  type MemberSnapshot,
  type MeshEvent,
  type MeshObserver,
  readVitals,
  setLogLevel,
} from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { makeRuntimeDir, type RuntimeDir } from '../../support/runtime-dir.ts'
import { toldUntil } from '../../support/told-until.ts'
import { within } from '../../support/within.ts'
import { chatter, crash, goDeaf, hello, say } from '../../nursery/fixtures/observed.ts'

const rootProgram = new URL('../../nursery/fixtures/observed-program.ts', import.meta.url)
const observerProgram = new URL('../../nursery/fixtures/observer-program.ts', import.meta.url)
const mesh = 'observed'
/** How long an observer dials the oldest root alone. */
const HEAD_START_MS = 250

let runtimeDir: RuntimeDir
let frank: Program
let rita: Program
let observer: MeshObserver

beforeAll(async () => {
  runtimeDir = makeRuntimeDir()
  frank = await startProgram(rootProgram, { args: [mesh, 'frank'] })
  await frank.waitForLine(/^up/)
  // Before rita is there, who would become the gate if frank were slow to answer.
  observer = await observeMesh({ mesh, name: 'a test' })
  rita = await startProgram(rootProgram, { args: [mesh, 'rita'] })
  await rita.waitForLine(/^up/)
  await eventually('all are members', async () => (await observer.members()).length === 6)
})
afterAll(async () => {
  await observer?.leave()
  await frank?.[Symbol.asyncDispose]()
  await rita?.[Symbol.asyncDispose]()
  runtimeDir[Symbol.dispose]()
})

async function member(name: string): Promise<MemberSnapshot> {
  const found = (await observer.members()).find((one) => one.name === name)
  if (found === undefined) throw new Error(`${name} is no member`)
  return found
}

async function vitalsOf(name: string): Promise<ActorVitals> {
  return await readVitals(observer.portal(await member(name)))
}

/** Of the observer's program, which follows twice: a stream to each of two roots, and one to its gate. */
const STREAMS_OF_BOTH = 6

/** How many streams a peer has to both roots. */
async function streamsOf(id: string): Promise<number> {
  const vitals = await Promise.all(['frank', 'rita'].map(vitalsOf))
  return vitals.flatMap(({ streams }) => streams).filter(({ peer }) => peer.id === id).length
}

async function isObserved(name: string): Promise<boolean> {
  return (await vitalsOf(name)).streams.some(({ functionId }) => functionId === 'greenroom#observe')
}

describe('an observer from outside', () => {
  test('lists all members without becoming a member or an elector', async () => {
    await using joined = await joinMesh({ mesh, name: 'witness' })
    await eventually('the witness knows all', () => discovery.snapshot().members.length === 7)
    const { members, election, counts } = discovery.snapshot()
    const { self } = observer
    expect(members.map(({ name }) => name)).not.toContain('a test')
    expect([...members.map(({ id }) => id), ...election.committee]).not.toContain(self.id)
    expect(counts.roots).toBe(3)
    await eventually('the gate knows the witness', async () => {
      return (await observer.members()).some(({ id }) => id === joined.actor.id)
    })
    expect(observer).toMatchObject({ mesh, self: { name: 'a test' } })
    expect(observer.via.name).toBe('frank')
  })

  test('prefers the oldest local root as its gate', async () => {
    const frankIs = await member('frank')
    const elsewhere = (await member('rita')).addresses
    for (let i = 0; i < 5; i++) {
      const asked = performance.now()
      await using another = await observeMesh({ mesh, join: elsewhere })
      // After the head start, whoever answers first is the gate.
      const gates = performance.now() - asked < HEAD_START_MS ? [frankIs] : [frankIs, await member('rita')]
      expect(gates.map(({ id, name }) => [id, name])).toContainEqual([another.via.id, another.via.name])
    }
  })

  test("shows the trees of all roots, with restart counts and the last restart's reason", async () => {
    const before = await member('alice of rita')
    await observer.portal(before).run(crash)
    const { trees } = await eventuallyGiven(
      'alice is up again',
      async () => await observer.trees(),
      ({ trees: all }) =>
        all.some(({ nurseries }) =>
          nurseries.some(({ children }) =>
            children.some((child) => child.restarts === 1 && child.outcome === 'running'),
          ),
        ),
    )
    expect(trees.map(({ name }) => name).toSorted()).toEqual(['frank', 'rita'])
    const alice = trees.find(({ name }) => name === 'rita')?.nurseries[0]?.children[0]
    expect(alice).toMatchObject({ name: 'alice of rita', restarts: 1, actor: { name: 'alice of rita' } })
    expect(alice?.lastRestart?.why).toContain('RangeError: it fell over')
    expect(alice?.id).not.toBe(before.id)
    const own = await describeTree(observer.portal(await member('bob of frank')))
    expect(own).toMatchObject({ name: 'bob of frank', pid: frank.pid })
  })

  test('reads the vitals of a remote process and thread', async () => {
    const [root, alice, bob] = await Promise.all(['frank', 'alice of frank', 'bob of frank'].map(vitalsOf))
    expect(root).toMatchObject({ pid: frank.pid, parent: null, startMethod: null, platform: process.platform })
    expect(alice).toMatchObject({ startMethod: 'process', parent: root?.id, root: root?.id, logLevel: 'warn' })
    expect(bob).toMatchObject({ startMethod: 'thread', pid: frank.pid, versions: { node: process.versions.node } })
    for (const { memory, cpu, discovery: own } of [root, alice, bob].filter((one) => one !== undefined)) {
      expect(memory.rssBytes).toBeGreaterThan(memory.heapUsedBytes)
      expect(cpu.userMs).toBeGreaterThan(0)
      expect(own).toMatchObject({ joined: true, leaving: false })
      expect(own.actors).toBeGreaterThanOrEqual(5)
    }
    expect(root?.connections.map(({ peer }) => peer.name)).toContain('alice of frank')
    const { connections } = await readVitals(observer.portal(await member('frank')), { roundTripMs: deadline(2_000) })
    expect(connections.some(({ roundTripMs }) => roundTripMs !== null && roundTripMs > 0)).toBe(true)
  })

  // Security: Cancel, kill or call under a false name
  test('is identified by its connection in the audit events of its calls and kills', async () => {
    const events = observer.events({ actors: ['bob of rita'] })
    const reading = toldUntil(events, (all) => all.filter(({ type }) => type === 'act').length === 2)
    await eventually('rita is observed', async () => await isObserved('rita'))
    const portal = observer.portal(await member('bob of rita'))
    expect(await portal.invoke('observed#hello')).toEqual({ kind: 'value', value: 'hello from bob of rita' })
    await observer.kill(await member('bob of rita'), { reason: 'to see it come back' })
    const acts = (await reading).filter(({ type }) => type === 'act')
    const by = { ...observer.self, observer: true }
    expect(acts).toEqual([
      expect.objectContaining({ act: 'call', what: 'observed#hello', by }),
      expect.objectContaining({ act: 'kill', why: 'to see it come back', by }),
    ])
    await eventually('bob is back', async () => (await member('bob of rita')).id !== portal.id)
    expect(await observer.portal(await member('bob of rita')).run(hello)).toBe('hello from bob of rita')
  })

  test('reads the logs of processes and threads, with the calls that wrote them, and changes levels for a time', async () => {
    const [alice, bob] = await Promise.all(['alice of frank', 'bob of frank'].map(member))
    await observer.portal(alice!).run(say, 'warn', 'a process warns')
    await observer.portal(bob!).run(say, 'warn', 'a thread warns')
    await setLogLevel(observer.portal(await member('frank')), 'debug', { forMs: 60_000 })
    await eventually('the thread hears of the level', async () => (await vitalsOf('bob of frank')).logLevel === 'debug')
    await eventually('the process hears of it', async () => (await vitalsOf('alice of frank')).logLevel === 'debug')
    await observer.portal(alice!).run(say, 'debug', 'a process tells more')
    const lines = await toldUntil(
      observer.logs({ actors: ['alice of frank', 'bob of frank'], recent: 1_000 }),
      () => false,
    )
    const said = lines.filter((line): line is LogLine => 'area' in line && line.area === 'actor')
    expect(said.map(({ text, actor }) => `${actor.name}: ${text}`)).toEqual([
      'alice of frank: a process warns',
      'bob of frank: a thread warns',
      'alice of frank: a process tells more',
    ])
    expect(said[0]?.call).toMatchObject({ functionId: 'observed#say' })
    expect((await vitalsOf('alice of rita')).logLevel).toBe('warn')
  })

  test('cancels a blocked actor through its parent, which escalates', async () => {
    const deaf = await member('alice of rita')
    const events = observer.events({ actors: ['alice of rita'] })
    const reading = toldUntil(events, (all) => all.some((event) => event.type === 'spawned'))
    await eventually('rita is observed', async () => await isObserved('rita'))
    await observer.portal(deaf).run(goDeaf, 60_000)
    const silent = await eventually('alice is shown as silent', async () => {
      const { trees } = await observer.trees({ timeoutMs: 600 })
      const shown = trees.find(({ name }) => name === 'rita')?.nurseries[0]?.children
      return shown?.find(({ name }) => name === 'alice of rita')?.silent
    })
    expect(silent).toContain('it has not answered within')
    await within('the end of the deaf actor', observer.cancel(deaf, { reason: 'it hears nothing' }))
    const all = await reading
    expect(all.find(({ type }) => type === 'act')).toMatchObject({
      act: 'cancel',
      by: { name: 'a test', observer: true },
    })
    expect(all.filter((event) => event.type === 'forced').length).toBeGreaterThan(0)
    expect(all.find((event) => event.type === 'restarting')).toMatchObject({
      why: expect.stringMatching(/it was asked to end by a test \(.{8}\): it hears nothing/) as string,
    })
  })

  // Security: Leak resources by dying while observing
  test('leaves no stream or connection behind when it is killed while following', async () => {
    const program = await startProgram(observerProgram, { args: [mesh] })
    const id = (await program.waitForLine(/^observing/)).split(' ')[1]!
    await eventually('it follows all', async () => (await streamsOf(id)) === STREAMS_OF_BOTH)
    program.kill('SIGKILL')
    await program.waitForExit()
    await eventually('nobody has a stream or a connection of it', async () => {
      const vitals = await Promise.all(['frank', 'rita'].map(vitalsOf))
      return vitals.every(
        ({ connections, streams }) =>
          streams.every(({ peer }) => peer.id !== id) && connections.every(({ peer }) => peer.id !== id),
      )
    })
    expect((await observer.members()).map((one) => one.id)).not.toContain(id)
  })

  // Security: Observe without reading
  test('costs a root bounded memory while it is frozen, and is told how much it missed', async () => {
    const program = await startProgram(observerProgram, { args: [mesh] })
    const id = (await program.waitForLine(/^observing/)).split(' ')[1]!
    await eventually('it follows all', async () => (await streamsOf(id)) === STREAMS_OF_BOTH)
    program.kill('SIGSTOP')
    const talk = observer.portal(await member('alice of frank'))
    await talk.run(chatter, 2_000, 2_000)
    const before = await vitalsOf('frank')
    for (let i = 0; i < 10; i++) await talk.run(chatter, 2_000, 2_000)
    const after = await vitalsOf('frank')
    // 40 MB were written
    expect(after.memory.heapUsedBytes - before.memory.heapUsedBytes).toBeLessThan(15 * 2 ** 20)
    expect(after.streams.find(({ functionId }) => functionId === 'greenroom#observe')).toBeDefined()
    program.kill('SIGCONT')
    await program.waitForLine(/^missed \d+/)
  })

  test.each(['cancel', 'kill'] as const)(
    'finds one audit event for the %s of a root, after that root is gone',
    async (act) => {
      await using guest = await startProgram(rootProgram, { args: [mesh, 'guest'] })
      await guest.waitForLine(/^up/)
      await eventually('it is a member', async () => (await observer.members()).some(({ name }) => name === 'guest'))
      const { name, id } = await member('guest')
      const acts = async (): Promise<MeshEvent[]> => {
        const past: MeshEvent[] = []
        for await (const event of observer.events({ recent: 1_000, follow: false, actors: [id] })) past.push(event)
        return past.filter(({ type }) => type === 'act')
      }
      await observer[act](await member('guest'), { reason: 'it sings too loud' })
      await guest.waitForExit()
      await eventually('it is gone', async () => (await observer.members()).every((one) => one.id !== id))
      expect(await acts()).toEqual([
        expect.objectContaining({
          act,
          by: { ...observer.self, observer: true },
          target: { name, id },
          why: 'it sings too loud',
        }),
      ])
    },
  )

  test('fails over when its gate is cancelled, and the cancelled root names it', async () => {
    const gate = await member(observer.via.name)
    const [gone, other] = gate.name === 'frank' ? [frank, 'rita'] : [rita, 'frank']
    const events: MeshEvent[] = []
    const reading = toldUntil(observer.events(), (all) => {
      events.splice(0, events.length, ...all)
      return (
        all.some((event) => event.type === 'down' && event.actor.id === gate.id && event.seenBy.name === other) ||
        all.some((event) => event.type === 'act' && event.target.name === `bob of ${other}`)
      )
    })
    await eventually('both are observed', async () => (await isObserved('frank')) && (await isObserved('rita')))
    await observer.cancel(gate, { reason: 'the season is over' })
    const { code } = await gone.waitForExit()
    expect(code).not.toBe(0)
    expect(gone.stderr.join('\n')).toContain('cancelled by a test: the season is over')
    await eventually('another root is asked', async () => (await observer.members()).every(({ id }) => id !== gate.id))
    expect(observer.via.name).toBe(other)
    await observer.portal(await member(`bob of ${other}`)).invoke('observed#hello')
    await reading
    expect(events.find(({ type }) => type === 'act')).toMatchObject({ act: 'cancel', target: { name: gate.name } })
  })
})

async function eventuallyGiven<T>(what: string, read: () => Promise<T>, holds: (value: T) => boolean): Promise<T> {
  let value = await read()
  await eventually(
    what,
    async () => {
      value = await read()
      return holds(value)
    },
    20_000,
  )
  return value
}
