import { randomUUID } from 'node:crypto'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { openStore } from '../../../durable/store/open-store.ts'
import { currentActor, joinMesh } from '../../../index.ts'
import { openTestMesh, type TestActor } from '../../../testing/index.ts'
import { seeded, shuffled, wholeBetween } from '../../simulator/rng.ts'
import { startPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { within } from '../../support/within.ts'
import { UnreliableStore } from '../bank/fixtures/unreliable-store.ts'
import { declareTree } from './fixtures/tree.ts'
import { type TreeEvent, Trees } from './trees.ts'

const REPLICA = new URL('fixtures/tree-replica.ts', import.meta.url)
const PATIENCE_MS = 60_000

/** Applies each fault once a round, and lets some trees end in between. */
async function underFaults(
  trees: Trees,
  seed: number,
  rounds: number,
  faults: ((at: number) => Promise<void>)[],
  replicas: number,
) {
  const random = seeded(seed)
  try {
    for (let round = 0; round < rounds; round++)
      for (const fault of shuffled(random, faults)) {
        await trees.untilEnded(2, PATIENCE_MS)
        await fault(wholeBetween(random, 0, replicas - 1))
      }
  } finally {
    trees.stop()
  }
}

/** Kills, drains and restarts in a test mesh, on a store that loses commits and answers, and applies some late. */
export async function treesInMesh(seed: number, rounds: number): Promise<void> {
  const events: TreeEvent[] = []
  const tree = declareTree(0, (event) => events.push({ ...event, replica: currentActor().name }))
  await using memory = await openStore(`memory:${randomUUID()}`)
  const store = new UnreliableStore(memory, seeded(seed))
  await using mesh = await openTestMesh({ logLevel: 'silent' })
  let started = 0
  const start = () =>
    mesh.startActor(`replica ${started++}`, { modules: [tree], store: UnreliableStore.url, drainMs: 1_000 })
  const replicas: TestActor[] = [await start(), await start()]
  const replace = (end: 'die' | 'leave') => async (at: number) => {
    if (end === 'die') events.push({ type: 'suspect', replica: replicas[at]!.name })
    await replicas[at]![end]()
    replicas[at] = await start()
  }
  const trees = new Trees(tree, seed, 10)
  const faults = underFaults(trees, seed, rounds, [replace('die'), replace('leave')], 2).then(() => store.calm())
  await within('the trees', Promise.all([mesh.act(() => trees.run(8)), faults]), rounds * PATIENCE_MS)
  await mesh.act(() => trees.expectLaws(events))
}

/** Kills, freezes, drains and deploys of real processes, and crashes of PostgreSQL. */
export async function treesInProcesses(folder: string, seed: number, rounds: number, freezeMs: number): Promise<void> {
  await using postgres = await startPostgres()
  const file = join(folder, 'events.jsonl')
  writeFileSync(file, '')
  const note = (event: TreeEvent) => appendFileSync(file, `${JSON.stringify(event)}\n`)
  await using _caller = await joinMesh({ mesh: 'trees', name: 'caller', profile: 'lan', logLevel: 'silent' })
  let [started, version] = [0, 0]
  const start = async (): Promise<{ name: string; program: Program }> => {
    const name = `replica ${started++}`
    const program = await startProgram(REPLICA, {
      args: ['trees', name, `${version}`, file],
      env: { GREENROOM_STORE: postgres.url },
    })
    await program.waitForLine('ready', 30_000)
    return { name, program }
  }
  const replicas = await Promise.all([start(), start()])
  const replace = async (at: number, signal: NodeJS.Signals) => {
    const old = replicas[at]!
    if (signal === 'SIGKILL') note({ type: 'suspect', replica: old.name })
    old.program.kill(signal)
    await old.program.waitForExit(30_000)
    replicas[at] = await start()
  }
  const freeze = async (at: number) => {
    const { name, program } = replicas[at]!
    note({ type: 'suspect', replica: name })
    program.kill('SIGSTOP')
    await delay(freezeMs)
    program.kill('SIGCONT')
    // By then its old steps are over.
    await trees.untilEnded(4, PATIENCE_MS)
    note({ type: 'trusted', replica: name })
  }
  const deploy = async () => {
    version++
    for (const at of replicas.keys()) await replace(at, 'SIGTERM')
  }
  const crashStore = async () => {
    await postgres.crash()
    await postgres.start()
  }
  const trees = new Trees(
    declareTree(0, () => {}),
    seed,
    100,
  )
  const faults = [(at: number) => replace(at, 'SIGKILL'), freeze, deploy, crashStore]
  await within(
    'the trees',
    Promise.all([trees.run(8), underFaults(trees, seed, rounds, faults, 2)]),
    rounds * 2 * PATIENCE_MS,
  )
  const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean)
  await trees.expectLaws(lines.map((line) => JSON.parse(line) as TreeEvent))
  for (const { program } of replicas) program.kill('SIGTERM')
  await Promise.all(replicas.map(({ program }) => program.waitForExit(30_000)))
}
