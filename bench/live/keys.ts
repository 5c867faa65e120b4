// Prints what sharded keys cost, and how long they pause, in profile `lan`: node bench/live/keys.ts [costs] [pauses]
// The pauses need the superuser, for a network namespace.
import { type ChildProcess, fork, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expose, getArbiter, mapConcurrent, openNursery, type Portal, run, service, sharded } from '../../index.ts'
import { makeNetwork } from '../../test/hosts/support/network.ts'
import { cpuUs, heapBytes, report } from '../short-streams.ts'
import { median } from '../timing/statistics.ts'

const ROUNDS = 9
const OPEN_KEYS = 100_000
const MOVED_KEYS = 1_000

interface Counter {
  count: number
  text: string
}

const counts = new Map<string, number>()

export function addTo(key: string): number {
  return counts.set(key, (counts.get(key) ?? 0) + 1).get(key)!
}
export function add(counter: Counter): number {
  return ++counter.count
}
export function fill(counter: Counter): number {
  counter.text = String(counter.count).padEnd(1_000, '.')
  return process.pid
}
const plain = expose(import.meta, { addTo, cpuUs, heapBytes }, 'plain')
const counters = sharded(
  import.meta,
  'counters',
  { add, fill },
  { open: (_key, handed: Counter = { count: 0, text: '' }) => handed, close: (counter) => counter },
)

const keysUpTo = (length: number): string[] => Array.from({ length }, (_, number) => `key-${number}`)

async function forEach<T>(keys: string[], concurrency: number, call: (key: string) => Promise<T>): Promise<T[]> {
  return await Array.fromAsync(mapConcurrent(keys, call, { concurrency }))
}

/** Microseconds of CPU time for one call, at both ends. */
async function cpuOf(owner: Portal, atOnce: number, call: (key: string) => Promise<unknown>): Promise<number> {
  const keys = keysUpTo(200)
  const calls = atOnce === 1 ? 4_000 : 32_000
  const loop = async (_: unknown, first: number): Promise<void> => {
    for (let at = first; at < calls; at += atOnce) await call(keys[at % keys.length]!)
  }
  const before = cpuUs() + (await owner.run(cpuUs))
  await Promise.all(Array.from({ length: atOnce }, loop))
  return (cpuUs() + (await owner.run(cpuUs)) - before) / calls
}

/** The two take turns. The first round warms up. */
async function compareWithService(owner: Portal, atOnce: number): Promise<void> {
  const rounds: { ofService: number; ofKey: number }[] = []
  for (let round = 0; round <= ROUNDS; round++) {
    const ofService = await cpuOf(owner, atOnce, (key) => service('plain').with({ key }).run(addTo, key))
    const ofKey = await cpuOf(owner, atOnce, (key) => counters.get(key).run(add))
    if (round > 0) rounds.push({ ofService, ofKey })
  }
  const micros = median(rounds.map(({ ofKey }) => ofKey)).toFixed(0)
  const ratio = median(rounds.map(({ ofService, ofKey }) => ofKey / ofService))
  report(`CPU of a key's call (${micros} µs) over a service's with key, ${atOnce} at once`, ratio, 1.5)
}

async function measureCosts(): Promise<void> {
  await openNursery(async (nursery) => {
    const owner = await nursery.startActor('owner', { modules: [plain, counters], groups: ['plain'] })
    await compareWithService(owner, 1)
    await compareWithService(owner, 64)
    const before = await owner.run(heapBytes)
    await forEach(keysUpTo(OPEN_KEYS), 256, (key) => counters.get(key).run(add))
    report(
      `kB of heap for each of ${OPEN_KEYS} open keys`,
      ((await owner.run(heapBytes)) - before) / OPEN_KEYS / 1_000,
      2.5,
    )
    nursery.cancel()
  })
}

/** Each root has files of its own, so it counts as a machine, and no other root sees its exit. */
async function startOwner(folder: string, name: string, port: number): Promise<ChildProcess> {
  const home = join(folder, name)
  const env = { ...process.env, XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, XDG_CONFIG_HOME: home }
  await mkdir(home, { recursive: true, mode: 0o700 })
  const child = fork(import.meta.filename, ['owner', name, `${port}`], { env })
  await once(child, 'message')
  return child
}

/** The longest wait of a call in seconds, while one call to each key is under way at all times. */
async function longestPause(keys: string[], event: () => Promise<unknown>): Promise<number> {
  const state = { isOver: false, longestMs: 0 }
  const loops = keys.map(async (key) => {
    for (; !state.isOver; await delay(50)) {
      const start = performance.now()
      await counters.get(key).with({ retry: 'idempotent' }).run(add)
      state.longestMs = Math.max(state.longestMs, performance.now() - start)
    }
  })
  await event()
  state.isOver = true
  await Promise.all(loops)
  return state.longestMs / 1_000
}

const PORTS = [4001, 4002, 4003]
const ADDRESS = process.env['KEYS_ADDRESS']
const MESH = { mesh: 'keys', profile: 'lan', join: PORTS.map((port) => `${ADDRESS}:${port}`) } as const

/** Electors need an address beyond the loopback interface. */
async function measureInNamespace(): Promise<void> {
  using network = makeNetwork(1)
  const { command, address } = network.hosts[0]!
  const [ip, ...args] = [...command, process.execPath, import.meta.filename, 'pauses']
  await once(spawn(ip!, args, { env: { ...process.env, KEYS_ADDRESS: address }, stdio: 'inherit' }), 'exit')
}

async function measurePauses(): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'greenroom-keys-'))
  const env = {
    XDG_RUNTIME_DIR: folder.path,
    XDG_STATE_HOME: folder.path,
    GREENROOM_SECRET_FILE: join(folder.path, 'secret'),
  }
  await writeFile(env.GREENROOM_SECRET_FILE, randomBytes(32).toString('hex'), { mode: 0o600 })
  Object.assign(process.env, env)
  const owners = await Promise.all(PORTS.map((port, at) => startOwner(folder.path, `${at}`, port)))
  const measure = async (): Promise<void> => {
    await forEach(keysUpTo(3 * MOVED_KEYS), 64, (key) => counters.get(key).run(fill))
    await delay(5_000)
    const probes = keysUpTo(100)
    const arbiter = Number((await getArbiter()).portal.name)
    const other = (arbiter + 1) % 3
    const stop = async (): Promise<unknown> => owners[other]!.kill() && (await once(owners[other]!, 'exit'))
    report(`ms of pause at a move of about ${MOVED_KEYS} keys of 1 KB`, 1_000 * (await longestPause(probes, stop)), 500)
    owners[other] = await startOwner(folder.path, `${other}`, PORTS[other]!)
    for (const [at, what, target] of [
      [other, 'an owner', 15],
      [arbiter, 'an owner that is the arbiter', 25],
    ] as const) {
      await delay(15_000)
      const freeze = async (): Promise<unknown> => owners[at]!.kill('SIGSTOP') && (await delay(1_000))
      report(`seconds of pause after ${what} falls silent`, await longestPause(probes, freeze), target)
      owners[at]!.kill('SIGCONT')
    }
  }
  await run(measure, { ...MESH, logLevel: 'error' }).finally(async () => {
    await Promise.all(owners.map(async (owner) => owner.kill('SIGKILL') && (await once(owner, 'exit'))))
  })
}

async function own(name: string, port: string): Promise<void> {
  const main = async (): Promise<void> => {
    process.send!('ready')
    await openNursery(async ({ signal }) => await once(process, 'disconnect', { signal }))
  }
  await run(main, { ...MESH, name, listen: [`${ADDRESS}:${port}`], modules: [counters], logLevel: 'error' })
}

if (import.meta.main) {
  const parts = process.argv.length > 2 ? process.argv.slice(2) : ['costs', 'pauses']
  if (parts[0] === 'owner') await own(parts[1]!, parts[2]!)
  if (parts.includes('costs')) await run(measureCosts, { profile: 'lan' })
  if (parts.includes('pauses')) await (ADDRESS === undefined ? measureInNamespace() : measurePauses())
}
