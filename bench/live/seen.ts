// Prints how soon another root sees a presence or a write, and the CPU time of a first list. See bench/README.md.
import { type ChildProcess, fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { joinMesh, type LiveReader, presence, sharedMap } from '../../index.ts'

const ROUNDS = 100
const LISTED = 10_000
/** Time for the news of a group to reach all roots. */
const GOSSIP_MS = 1_000

const online = presence<number>('online')
const crowd = presence<{ name: string; room: string }>('crowd')
const flags = sharedMap<number>('flags')

/** Milliseconds that all processes of a machine share. */
const now = (): number => Number(process.hrtime.bigint()) / 1e6

/** What a root does when the driver asks. Each entry's value is the time of its write. */
const tasks = {
  add: async () => await repeat(() => online.add('ada', now())),
  set: async () => await repeat(() => flags.set('beta', now())),
  watchPresence: async () => await delaysOf(online),
  watchMap: async () => await delaysOf(flags),
  async addFirst(): Promise<void> {
    await online.add('first', now())
  },
  async fill(): Promise<void> {
    for (let n = 0; n < LISTED; n++) await crowd.add(`user-${n}`, { name: `User ${n}`, room: 'lobby' })
  },
  async list(): Promise<number[]> {
    // The first use of any presence loads the code.
    await presence('empty').list()
    const before = process.cpuUsage()
    const { length } = await crowd.list()
    if (length !== LISTED) throw new Error(`the first list has ${length} entries`)
    const { user, system } = process.cpuUsage(before)
    return [(user + system) / 1_000]
  },
}

async function repeat(write: () => Promise<unknown>): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    await delay(20)
    await write()
  }
}

/** The delays of later writes, until half as many as a writer makes are seen. The watch may begin after the first. */
async function delaysOf(reader: LiveReader<number>): Promise<number[]> {
  const since = now()
  const delays: number[] = []
  for await (const { added } of reader.watch()) {
    delays.push(...added.filter(({ value }) => value > since).map(({ value }) => now() - value))
    if (delays.length >= ROUNDS / 2) break
  }
  return delays
}

async function serve(mesh: string, role: string): Promise<void> {
  const root = await joinMesh({ mesh, profile: 'lan', logLevel: 'error', modules: role === 'keeper' ? [flags] : [] })
  process.on('message', (task: keyof typeof tasks) => void tasks[task]().then((result) => process.send!(result ?? [])))
  process.send!([])
  await once(process, 'disconnect')
  await root.leave()
}

async function answerOf(root: ChildProcess, task?: keyof typeof tasks): Promise<number[]> {
  if (task !== undefined) root.send(task)
  return ((await once(root, 'message')) as [number[]])[0]
}

function report(what: string, ms: number[]): void {
  const sorted = ms.toSorted((a, b) => a - b)
  const [median, most] = [sorted[sorted.length >> 1]!, sorted.at(-1)!]
  console.log(`${what}: median ${median.toFixed(1)} ms, at most ${most.toFixed(1)} ms; target 100 ms`)
}

async function drive(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-live-'))
  const env = { ...process.env, XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: folder }
  const mesh = `live-${randomUUID().slice(0, 8)}`
  const roots: ChildProcess[] = []
  try {
    for (const role of ['keeper', 'keeper', 'mirror', 'mirror', 'mirror']) {
      roots.push(fork(import.meta.filename, [mesh, role], { env }))
      await answerOf(roots.at(-1)!)
    }
    const [source, , writer, reader] = roots as [ChildProcess, ChildProcess, ChildProcess, ChildProcess]
    await Promise.all([answerOf(source, 'fill'), answerOf(writer, 'addFirst')])
    await delay(GOSSIP_MS)
    report(
      `CPU of a first list of ${LISTED}`,
      (await Array.fromAsync(roots.slice(1), (root) => answerOf(root, 'list'))).flat(),
    )
    report('a presence is seen', (await Promise.all([answerOf(reader, 'watchPresence'), answerOf(writer, 'add')]))[0])
    report(
      "a mirror's write is seen by another",
      (await Promise.all([answerOf(reader, 'watchMap'), answerOf(writer, 'set')]))[0],
    )
  } finally {
    const running = roots.filter(({ connected }) => connected)
    for (const root of running) root.disconnect()
    await Promise.all(running.map((root) => once(root, 'exit')))
    rmSync(folder, { recursive: true, force: true })
  }
}

const [mesh, role] = process.argv.slice(2)
await (mesh === undefined ? drive() : serve(mesh, role!))
