// The events whose costs the benchmark prints and a test bounds.
import { type ProfileName, profiles } from '../../../../discovery/records/profile.ts'
import { eventually } from '../../../support/eventually.ts'
import { costOf, type EventCost } from './cost.ts'
import type { CountedMesh } from './mesh.ts'
import type { RootMember } from './roots.ts'

/** Milliseconds after all know of a death, in which the survivors repair their links. */
const REPAIR_MS = 10_000
/** A subscriber gives up waiting after 3 s. With `wan`, a probe and its helpers wait for 4 s, so nobody is suspected. */
const STALL_MS = 3_500
/** Milliseconds in which a changed record is sure to leave. */
const BATCH_MS = 4 * profiles.wan.batch

/** Milliseconds until a replaced link is dropped, and its connection is then closed as idle. */
export function settleMs(profile: ProfileName): number {
  return 2.5 * profiles[profile].linger + 5_000
}

/** The youngest members are killed at once. Their hosts close the connections, and refuse new ones. */
export async function crash(mesh: CountedMesh, count: number): Promise<EventCost> {
  await mesh.wronglyRemoved()
  return await costOf(mesh, () => mesh.kill(count), REPAIR_MS)
}

/** The youngest member's host goes silent, so its connections stay open. */
export async function losePower(mesh: CountedMesh): Promise<EventCost> {
  await mesh.wronglyRemoved()
  const goSilent = async (): Promise<void> => {
    mesh.isolateYoungest()
    await mesh.kill(1)
  }
  return await costOf(mesh, goSilent, REPAIR_MS)
}

/**
 * The youngest root begins to publish a topic, and is stopped while all others subscribe. Each has a connection to it.
 * The publisher's own record is one gossip message. The mesh must be new, and have the profile `wan`.
 */
export async function slowPublisher(mesh: CountedMesh<RootMember>): Promise<EventCost> {
  const { root: publisher } = mesh.members.at(-1)!
  const subscribers = mesh.members.slice(0, -1).map(({ root }) => root)
  const subscribe = (topic: string) => Promise.all(subscribers.map((root) => root.ask('subscribe', topic)))
  const untilReceived = (count: number) => Promise.all(subscribers.map((root) => root.ask('untilReceived', count)))
  const gossipHeard = () => Promise.all(subscribers.map(async (root) => (await root.ask('gossip')).received))

  // A first topic connects each subscriber to the publisher.
  await subscribe('first')
  await publisher.ask('publish', 'first')
  await untilReceived(1)
  await eventually('gossip has ceased', async () => (await costOf(mesh, async () => {}, BATCH_MS)).gossip === 0, 60_000)

  const before = await gossipHeard()
  const allKnowTopic = async (): Promise<boolean> => (await gossipHeard()).every((count, at) => count > before[at]!)
  const publishSlowly = async (): Promise<void> => {
    await publisher.ask('publish', 'slow')
    await eventually('all have the new record of the publisher', allKnowTopic, 30_000)
    await Promise.all([publisher.stall(STALL_MS), subscribe('slow')])
    await publisher.ask('publish', 'slow')
    await untilReceived(2)
  }
  return await costOf(mesh, publishSlowly, BATCH_MS)
}
