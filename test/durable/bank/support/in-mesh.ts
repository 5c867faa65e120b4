// The bank in a test mesh. The seed fixes the orders and the faults, not the scheduling.
import { randomUUID } from 'node:crypto'
import { openStore } from '../../../../durable/store/open-store.ts'
import type { Store } from '../../../../durable/store/store.ts'
import { DUE_BOUNDS } from '../../../../durable/store/timer-status.ts'
import { cutOff, fakeClock, openTestMesh, type TestActor } from '../../../../testing/index.ts'
import { seeded, shuffled, wholeBetween } from '../../../simulator/rng.ts'
import { eventually } from '../../../support/eventually.ts'
import { deadline } from '../../../support/headroom.ts'
import { accounts, archives, ledgers } from '../fixtures/accounts.ts'
import { declareLedgers, type Run, runs } from '../fixtures/bills.ts'
import { type Call, readBooks, work } from '../fixtures/teller.ts'
import { UnreliableStore } from '../fixtures/unreliable-store.ts'
import { audit, type Findings, tally } from './audit.ts'
import {
  auditTimers,
  bookedTimers,
  hasRunSince,
  lastAttemptOf,
  tallyTimers,
  type TimerFindings,
} from './timer-audit.ts'

const KINDS = ['account', 'archive', 'ledger']
const REPLICAS = 3
const TELLERS = 12
/** Calls that end during a fault, and that return between two. */
const STEP_CALLS = 24
const STEP_MS = 20_000
/** Short, because a held commit stops its callers for this long. */
const CALL_MS = 125

export interface MeshRun {
  readonly findings: Findings & TimerFindings
  readonly counts: Record<string, number>
  readonly storeFaults: readonly string[]
  readonly runs: readonly Run[]
}

interface MeshOptions {
  /** Changes the store under the faults. */
  readonly wrap?: (store: Store) => Store
  /** Injects only this fault, on a store that works. */
  readonly only?: 'deploy' | 'kill'
}

/** @param rounds each has every fault once */
export async function runInMesh(
  seed: number,
  rounds: number,
  { wrap = (store) => store, only }: MeshOptions = {},
): Promise<MeshRun> {
  const random = seeded(seed)
  await using memory = await openStore(`memory:${randomUUID()}`)
  const store = new UnreliableStore(wrap(memory), seeded(random() * 2 ** 32))
  if (only !== undefined) await store.calm()
  await using mesh = await openTestMesh({ logLevel: 'silent' })
  const deployed = { version: 0, at: 0 }
  declareLedgers(ledgers.url, deployed.version)
  runs.length = 0
  const start = async (): Promise<TestActor> =>
    await mesh.startActor('bank', {
      modules: [accounts, archives, ledgers],
      store: UnreliableStore.url,
      drainMs: only === undefined ? 1_000 : STEP_MS,
    })
  const replicas: TestActor[] = []
  while (replicas.length < REPLICAS) replicas.push(await start())
  const branch = await mesh.startActor('branch')

  const calls = new Map<string, Call>()
  const counts = { ended: 0, returned: 0 }
  let isOver = false
  const report = (call: Call): void => {
    calls.set(call.serial, call)
    if (call.end !== undefined) counts.ended++
    if (call.end?.outcome === 'returned') counts.returned++
  }
  const tellers = Array.from({ length: TELLERS }, async (_, i) => {
    const shift = {
      name: `t${i}`,
      random: seeded(random() * 2 ** 32),
      timeoutMs: deadline(CALL_MS),
      pauseMs: 5,
      report,
    }
    await (i % 2 === 0 ? mesh : branch).act(() => work({ ...shift, isOver: () => isOver }))
  })
  const someCalls = async (how: keyof typeof counts = 'ended'): Promise<void> => {
    const goal = counts[how] + STEP_CALLS
    await eventually(`more calls have ${how}`, () => counts[how] >= goal, STEP_MS)
  }
  /** A rolling deploy, which changes the schedule. */
  const deploy = async (): Promise<void> => {
    deployed.version++
    declareLedgers(ledgers.url, deployed.version)
    const leaving: Promise<void>[] = []
    for (const [at, old] of replicas.entries()) {
      replicas[at] = await start()
      leaving.push(old.leave())
    }
    await Promise.all(leaving)
    deployed.at = Date.now()
  }
  const kill = async (at: number): Promise<void> => {
    await replicas[at]!.die()
    replicas[at] = await start()
  }
  const cut = async (at: number): Promise<void> => {
    using _ = cutOff(replicas[at]!, branch)
    await someCalls()
  }
  /** The commit lands after its replica may have died, and others have served its keys. */
  const killDuringCommit = async (at: number): Promise<void> => {
    using _ = await store.holdCommit()
    await someCalls()
    await kill(at)
    await someCalls()
  }
  const faults = only === undefined ? [deploy, cut, killDuringCommit] : [{ deploy, kill }[only]]

  try {
    for (let round = 0; round < rounds; round++)
      for (const fault of shuffled(random, faults)) {
        await someCalls('returned')
        await fault(wholeBetween(random, 0, REPLICAS - 1))
      }
  } finally {
    isOver = true
    await Promise.all(tellers)
    await store.calm()
  }
  const calmAt = Date.now()
  // A short run skips the delays of the last retries.
  using clock = rounds === 1 ? fakeClock() : undefined
  const until = async (what: string, holds: () => Promise<boolean>): Promise<void> => {
    const step = async (): Promise<boolean> => {
      await clock?.advance(100)
      return await holds()
    }
    await eventually(what, step, STEP_MS)
  }
  await until(
    'all sends and timers have ended',
    async () => (await memory.due(KINDS, DUE_BOUNDS.lastFiring)).length === 0,
  )
  const hasTicked = async (): Promise<boolean> => hasRunSince((await ledgers.get('tick').read()).ticks, calmAt)
  await until('the schedule still runs', () => mesh.act(hasTicked))
  const books = await mesh.act(readBooks)
  const all = [...calls.values()]
  const timers = { ...bookedTimers(all, books), runs, parked: await parkedIn(memory), deployed, calmAt }
  return {
    findings: { ...audit(all, books), ...auditTimers(timers) },
    counts: { ...tally(all, books), ...tallyTimers(timers), 'shared commits': store.sharedCommits },
    storeFaults: [...store.happened].toSorted(),
    runs: [...runs],
  }
}

async function parkedIn(store: Store): Promise<Run[]> {
  const entries = await store.due(KINDS, DUE_BOUNDS.lastParked, DUE_BOUNDS.beforeParked)
  const loaded = await Promise.all(entries.map(({ path, name }) => store.load([{ path, timer: name }])))
  return loaded.flat().map(({ timer }) => lastAttemptOf(timer!))
}
