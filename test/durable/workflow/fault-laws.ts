// Plays random trees of runs and limited jobs under faults, and returns the breaches of their laws.
import { randomUUID } from 'node:crypto'
import { openStore } from '../../../durable/store/open-store.ts'
import { currentActor, joinMesh } from '../../../index.ts'
import { openTestMesh, type TestActor } from '../../../testing/index.ts'
import { canMount } from '../../discovery/rendezvous/support/small-disk.ts'
import { seeded, shuffled, wholeBetween } from '../../simulator/rng.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { smallDisk } from '../../support/small-disk.ts'
import { within } from '../../support/within.ts'
import { UnreliableStore } from '../bank/fixtures/unreliable-store.ts'
import { declareJobs, type JobEvent } from './fixtures/limited-jobs.ts'
import { declareTree, type StepEvent, tally } from './fixtures/tree.ts'
import { Jobs } from './jobs.ts'
import { withoutAudits } from './support.ts'
import { type Fault, FAULTS } from './tree-faults.ts'
import { type Breaches, breachesOf, type TreeEvent } from './tree-laws.ts'
import { MESH, TreeSite } from './tree-site.ts'
import { PATIENCE_MS, Trees } from './trees.ts'

const REPLICAS = 2
/** How many trees are open, and their longest step. */
const LOADS = { light: { atOnce: 3, stepMs: 500 }, heavy: { atOnce: 8, stepMs: 100 } }

interface Play {
  readonly seed: number
  /** The seed draws their order and their victims. */
  readonly faults: readonly Fault[]
  /** Default: light. */
  readonly load?: keyof typeof LOADS
}

/** Kills, drains and restarts in a test mesh, on a store that loses commits and answers, and applies some late. */
export async function treesInMesh(seed: number, rounds: number): Promise<Breaches> {
  withoutAudits()
  const events: TreeEvent[] = []
  const note = (event: StepEvent | JobEvent) => events.push({ ...event, replica: currentActor().name, at: Date.now() })
  const tree = declareTree(0, note)
  const queues = declareJobs(note)
  const modules = [tree, tally, ...Object.values(queues)]
  await using memory = await openStore(`memory:${randomUUID()}`)
  const store = new UnreliableStore(memory, seeded(seed))
  await using mesh = await openTestMesh({ replay: false, logLevel: 'silent' })
  let started = 0
  const start = async (): Promise<TestActor> => {
    const name = `replica ${started++}`
    // Its store fails all the time.
    events.push({ type: 'unhealthy', replica: name, at: Date.now() })
    return await mesh.startActor(name, { modules, store: UnreliableStore.url, drainMs: 1_000 })
  }
  const replicas = await Array.fromAsync({ length: REPLICAS }, start)
  const replace = async (end: 'die' | 'leave', at: number): Promise<void> => {
    if (end === 'die') events.push({ type: 'suspect', replica: replicas[at]!.name, at: Date.now() })
    await replicas[at]![end]()
    replicas[at] = await start()
  }
  const trees = new Trees(tree, seed, 10)
  const jobs = new Jobs(queues, seed, (type) => events.push({ type, replica: 'caller', at: Date.now() }))
  const ends = Array.from({ length: rounds }, () => ['die', 'leave'] as const).flat()
  const applying = mesh.act(() => applyFaults(trees, jobs, seed, ends, replace)).then(() => store.calm())
  await within(
    'the trees and jobs',
    Promise.all([mesh.act(() => trees.run(LOADS.heavy.atOnce)), mesh.act(() => jobs.run()), applying]),
    rounds * PATIENCE_MS,
  )
  return breachesOf({ ...(await mesh.act(() => trees.history())), events, misordered: jobs.requests.misordered })
}

/** Why {@link treesInProcesses} cannot apply these faults here, for `skipIf`. */
export function whyNotPlayable(faults: readonly Fault[]): string | undefined {
  return faults.includes('a full disk') && !canMount ? 'needs the superuser on Linux' : whyNoPostgres()
}

/** Faults of real processes, of their links and of PostgreSQL. */
export async function treesInProcesses(folder: string, { seed, faults, load = 'light' }: Play): Promise<Breaches> {
  const parentFolder = faults.includes('a full disk') ? smallDisk('512m', '755') : undefined
  await using postgres = await startPostgres({
    parentFolder,
    settings: { wal_keep_size: '32MB', max_wal_size: '64MB' },
  })
  await using _caller = await joinMesh({ mesh: MESH, name: 'caller', profile: 'lan', logLevel: 'silent' })
  const tree = declareTree(0, () => {})
  const trees = new Trees(tree, seed, LOADS[load].stepMs)
  await using site = new TreeSite(trees, postgres, folder)
  await Promise.all(Array.from({ length: REPLICAS }, () => site.start()))
  const queues = declareJobs(() => {})
  const jobs = new Jobs(
    queues,
    seed,
    (type) => site.mark(type, [{ name: 'caller' }]),
    () => site.postgres,
  )
  const applying = applyFaults(trees, jobs, seed, faults, (fault, at) => FAULTS[fault](site, site.replicas[at]!))
  const running = Promise.all([trees.run(LOADS[load].atOnce), jobs.run()])
  await Promise.all([running, applying.then(() => within('the last trees and jobs', running, PATIENCE_MS))])
  const history = await trees.history()
  await Promise.all(site.replicas.map((replica) => site.stop(replica, 'SIGTERM')))
  return breachesOf({ ...history, events: site.events(), misordered: jobs.requests.misordered })
}

/** Applies each fault to a random replica, while a tenant is paused. Some trees end in between. It then stops the work. */
async function applyFaults<Name extends string>(
  trees: Trees,
  jobs: Jobs,
  seed: number,
  faults: readonly Name[],
  apply: (fault: Name, at: number) => Promise<void>,
): Promise<void> {
  const random = seeded(seed)
  try {
    for (const [index, fault] of shuffled(random, faults).entries()) {
      await trees.untilEnded(2)
      if (index === 0) await jobs.pause()
      await apply(fault, wholeBetween(random, 0, REPLICAS - 1))
    }
    await jobs.resume()
  } finally {
    trees.stop()
    jobs.stop()
  }
}
