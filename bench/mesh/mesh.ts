// Measures how fast membership changes spread through a mesh of many root processes.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Command, type Reading, serve } from '../driver.ts'
import { MeshMember } from './mesh-member.ts'
import { monotonic } from './messages.ts'
import { percentile } from '../timing/statistics.ts'

const ROOTS = Number(process.env['GREENROOM_BENCH_ROOTS'] ?? 16)
/** Time for the mesh to settle before each measurement. */
const SETTLE_MS = 1_000
/** A measurement fails if an event takes longer than this to reach every root. */
const TIMEOUT_MS = 30_000
/** The lowest reported time. Some roots see an actor before its parent reports it ready. */
const LEAST_MS = 0.1
/** The polling interval does not affect results, because events have their own timestamps. */
const POLL_MS = 10

const members: MeshMember[] = []
const runtimeDir = mkdtempSync(join(tmpdir(), 'greenroom-bench-mesh-'))
async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'discovery') throw new Error(`a mesh does not measure '${command.type}'`)
  await delay(SETTLE_MS)
  const reading = await measures[command.what]()
  await converged()
  return reading
}

const measures = {
  visible: async () => {
    const owner = randomMember()
    const { id, pid, at } = await owner.startActor('victim')
    const reading = summary(at, await whenSeen(others(owner), ({ up }) => up.get(id)))
    process.kill(pid, 'SIGKILL')
    await whenSeen(members, ({ down }) => down.get(id))
    return reading
  },
  killed: async () => {
    const { id, pid } = await randomMember().startActor('victim')
    await whenSeen(members, ({ up }) => up.get(id))
    await delay(SETTLE_MS)
    const at = monotonic()
    process.kill(pid, 'SIGKILL')
    return summary(at, await whenSeen(members, ({ down }) => down.get(id)))
  },
  root: async () => {
    const victim = randomMember(members.filter(({ id }) => id !== arbiter().id))
    const at = victim.signal('SIGKILL')
    const reading = summary(at, await whenSeen(others(victim), ({ down }) => down.get(victim.id)))
    await replace(victim)
    return reading
  },
  arbiter: async () => {
    const victim = arbiter()
    const at = victim.signal('SIGKILL')
    const elected = (member: MeshMember): number | undefined =>
      member.arbiter.at > at && others(victim).some(({ id }) => id === member.arbiter.id)
        ? member.arbiter.at
        : undefined
    const reading = summary(at, await whenSeen(others(victim), elected))
    await replace(victim)
    return reading
  },
  frozen: async () => {
    const victim = randomMember(members.filter(({ id }) => id !== arbiter().id))
    const at = victim.signal('SIGSTOP')
    try {
      return summary(at, await whenSeen(others(victim), ({ down }) => down.get(victim.id)))
    } finally {
      victim.signal('SIGCONT')
    }
  },
} as const

try {
  for (let i = 0; i < ROOTS; i++) members.push(await MeshMember.start(`root${i}`, runtimeDir))
  await converged()
  await serve(measure, new Promise(() => {}))
} finally {
  for (const member of members) member.signal('SIGCONT')
  await Promise.all(members.map((member) => member.end()))
  rmSync(runtimeDir, { recursive: true, force: true })
}

/** The median over all registries, and the last one. */
function summary(since: number, times: readonly number[]): Reading {
  const ms = times.map((time) => Math.max(LEAST_MS, time - since))
  return { p50: percentile(ms, 50), worst: Math.max(...ms) }
}

/** Waits until every member has seen an event, and returns their timestamps. */
async function whenSeen(
  by: readonly MeshMember[],
  when: (member: MeshMember) => number | undefined,
): Promise<number[]> {
  const end = monotonic() + TIMEOUT_MS
  for (;;) {
    const times = by.map(when)
    if (times.every((time) => time !== undefined)) return times
    if (monotonic() > end) {
      const missing = by.filter((member) => when(member) === undefined).map(({ name }) => name)
      throw new Error(`${missing.join(', ')} did not see the event within ${TIMEOUT_MS} ms`)
    }
    await delay(POLL_MS)
  }
}

/** Waits until all roots know each other and agree on the arbiter. */
async function converged(): Promise<void> {
  await whenSeen(members, ({ up }) => (members.every(({ id }) => up.has(id)) ? 0 : undefined))
  await whenSeen(members, (member) => (member.arbiter.id === arbiterId() ? 0 : undefined))
}

function arbiterId(): string | undefined {
  const [first] = members
  return members.some(({ id }) => id === first?.arbiter.id) ? first?.arbiter.id : undefined
}

function arbiter(): MeshMember {
  const found = members.find(({ id }) => id === arbiterId())
  if (found === undefined) throw new Error('the mesh has no arbiter')
  return found
}

function randomMember(of: readonly MeshMember[] = members): MeshMember {
  return of[Math.floor(Math.random() * of.length)]!
}

function others(than: MeshMember): MeshMember[] {
  return members.filter((member) => member !== than)
}

async function replace(victim: MeshMember): Promise<void> {
  await victim.end()
  members[members.indexOf(victim)] = await MeshMember.start(victim.name, runtimeDir)
}
