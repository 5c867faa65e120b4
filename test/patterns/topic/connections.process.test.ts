// Topics in a mesh that is large enough for roots without a connection to each other.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { topic } from '../../../index.ts'
import { discovery } from '../../../observe.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { type ActorRuntime, currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { MAX_ADVERTISED_TOPICS } from '../../../patterns/topic/topic-hashes.ts'
import {
  cutOff,
  fakeClock,
  type FakeClock,
  openTestMesh,
  type TestActor,
  type TestMesh,
} from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { take } from './fixtures/news.ts'

interface Root {
  readonly actor: TestActor
  readonly runtime: ActorRuntime
}

let clock: FakeClock
let mesh: TestMesh
let expectNothingLeft: () => Promise<void>
const roots: Root[] = []

async function start(name: string): Promise<Root> {
  const actor = await mesh.startActor(name)
  return { actor, runtime: await actor.act(currentRuntime) }
}

const strangersOf = (root: Root): Root[] =>
  roots.filter((other) => other !== root && !root.runtime.network.isConnected(other.actor.id))
const callsBetween = (a: Root, b: Root): number => a.runtime.rpc.traffic.get(b.actor.id)?.calls ?? 0

const withStrangers = (): Root => roots.toSorted((a, b) => strangersOf(b).length - strangersOf(a).length)[0]!

/** Skips time until only discovery's links are connected. */
async function rest(): Promise<void> {
  const isLinked = ({ runtime: { network, discovery: own } }: Root): boolean =>
    network.connections().every(({ peer }) => own.state.links.has(peer))
  await clock.advance(12_000)
  await advanceUntil(clock, 'idle connections have closed', () => roots.every(isLinked))
}

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  clock = fakeClock({ mesh: true })
  mesh = await openTestMesh()
  for (let i = 0; i < 15; i++) roots.push(await start(`root-${i}`))
}, deadline(120_000))

afterAll(async () => {
  clock[Symbol.dispose]()
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

test('a first message dials only subscribers, and subscribing calls only publishers', async () => {
  await rest()
  const publisher = withStrangers()
  const [first, ...bystanders] = strangersOf(publisher)
  const early = await first!.actor.act(() => topic('news').subscribe())
  await publisher.actor.act(() => topic('news').publish('first'))
  expect(await take(early, 1)).toEqual(['first'])
  await publisher.actor.act(() => topic('news').flush())
  expect(strangersOf(publisher)).toEqual(bystanders)

  const others = roots.filter((root) => root !== publisher)
  const callsAmong = (some: Root[]): number[] => some.flatMap((a) => some.map((b) => callsBetween(a, b)))
  const before = callsAmong(others)
  const subscriptions = await Promise.all(others.map(({ actor }) => actor.act(() => topic('news').subscribe())))
  await publisher.actor.act(() => topic('news').publish('second'))
  for (const messages of [early, ...subscriptions]) expect(await take(messages, 1)).toEqual(['second'])
  expect(callsAmong(others)).toEqual(before)

  await rest()
  const [far] = strangersOf(publisher)
  await using _unpublished = await far!.actor.act(() => topic('weather').subscribe())
  expect(strangersOf(publisher)).toContain(far)
  await publisher.actor.act(() => topic('news').publish('after a pause'))
  for (const messages of [early, ...subscriptions]) {
    expect(await take(messages, 1)).toEqual(['after a pause'])
    await messages.return?.()
  }
})

test('a subscription and a first message in the same moment lose nothing, also beyond the advertised topics', async () => {
  const publisher = withStrangers()
  const readers = strangersOf(publisher).slice(0, 2)
  const events = await readers[0]!.actor.act(() => discovery.events())
  const firstEvent = readers[0]!.actor.act(async () => {
    for await (const event of events) if (event.type === 'updated') return event.actor.tags
    return undefined
  })
  for (let i = 0; i < MAX_ADVERTISED_TOPICS + 4; i++) {
    const room = topic(`room-${i}`)
    await using messages = await readers[i % 2]!.actor.act(() => room.subscribe())
    await publisher.actor.act(() => room.publish(i))
    expect(await take(messages, 1)).toEqual([i])
    if (i % 3 > 0) await publisher.actor.act(() => room.flush())
  }
  // A change of the advertised topics is no event for a user.
  await publisher.actor.act(() => currentRuntime().actor.setTags(['done']))
  expect(await firstEvent).toEqual(['done'])
})

test('a silent root delays no subscriber of a new topic, and gets the messages if it answers soon', async () => {
  const [publisher, silent, reader] = roots.slice(-3) as [Root, Root, Root]
  await using late = await silent.actor.act(() => topic('urgent').subscribe())
  await using prompt = await reader.actor.act(() => topic('urgent').subscribe())
  const lines: string[] = []
  const restoreLogs = redirectLogs((line) => lines.push(line))
  {
    using _partition = cutOff(silent.actor)
    for (const n of [1, 2]) {
      await publisher.actor.act(() => topic('urgent').publish(n))
      expect(await take(prompt, 1)).toEqual([n])
    }
  }
  restoreLogs()
  expect(lines).toEqual([])
  expect(await take(late, 2)).toEqual([1, 2])
})

test('the last message of a root that has already left reaches a subscriber that it has never met', async () => {
  const publisher = withStrangers()
  await using messages = await strangersOf(publisher)[0]!.actor.act(() => topic('farewell').subscribe())
  await publisher.actor.act(() => currentRuntime().actor.onExit(() => topic('farewell').publish('bye')))
  await publisher.actor.leave()
  expect(await take(messages, 1)).toEqual(['bye'])
})
