// Counts what the members of a mesh spend on an event.
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { trafficOf } from '../network.ts'
import type { CountedMesh, Member } from './mesh.ts'

/** Sums over the members that live at the end. */
export interface Cost {
  readonly cpuMs: number
  /** Sent bytes, with packet headers. */
  readonly bytes: number
  /** Outbound TCP connection attempts. */
  readonly dials: number
  /** Accepted TCP connections. Between roots, each begins a Noise handshake. */
  readonly handshakes: number
  /** Gossip messages, without their forwarded copies. */
  readonly gossip: number
  /** The time that was counted, summed like the rest. */
  readonly memberSeconds: number
}

export interface EventCost extends Cost {
  /** The time until the event was over, without the wait after it. */
  readonly seconds: number
}

type Usage = Omit<Cost, 'gossip' | 'memberSeconds'>

/** Counts an event and the `afterMs` that follow it. Only time shows what else the event causes. */
export async function costOf(mesh: CountedMesh, event: () => Promise<unknown>, afterMs = 0): Promise<EventCost> {
  const readCost = await startCounting(mesh)
  const began = performance.now()
  await event()
  const seconds = (performance.now() - began) / 1_000
  await delay(afterMs)
  return { ...(await readCost()), seconds }
}

/** Returns a function that reads the cost since now. */
export async function startCounting(mesh: CountedMesh): Promise<() => Promise<Cost>> {
  // Asking for gossip costs CPU time, so it comes first here and last below.
  const gossipBefore = await gossipOf(mesh)
  const before = new Map(mesh.members.map((member) => [member, usageOf(member)]))
  const began = performance.now()
  return async () => {
    const now = mesh.members.map((member) => [member, usageOf(member)] as const)
    const memberSeconds = (now.length * (performance.now() - began)) / 1_000
    const growth = (key: keyof Usage): number =>
      sum(now.map(([member, usage]) => usage[key] - (before.get(member)?.[key] ?? 0)))
    const gossip = sum(Array.from(await gossipOf(mesh), ([member, sent]) => sent - (gossipBefore.get(member) ?? 0)))
    return {
      cpuMs: growth('cpuMs'),
      bytes: growth('bytes'),
      dials: growth('dials'),
      handshakes: growth('handshakes'),
      gossip,
      memberSeconds,
    }
  }
}

async function gossipOf(mesh: CountedMesh): Promise<Map<Member, number>> {
  return new Map(await mesh.each(async (member) => [member, await member.gossipSent()] as const))
}

function usageOf({ pid }: Member): Usage {
  const { sentBytes, dials, accepted } = trafficOf(pid)
  return { cpuMs: cpuMsOf(pid), bytes: sentBytes, dials, handshakes: accepted }
}

/** Reads each thread's nanoseconds. The total of a process has steps of 10 ms, which is more than a message costs. */
function cpuMsOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`)
  return sum(threads.map((thread) => nanosecondsOf(`/proc/${pid}/task/${thread}`))) / 1e6
}

function nanosecondsOf(thread: string): number {
  try {
    return Number.parseInt(readFileSync(`${thread}/schedstat`, 'utf8'), 10)
  } catch {
    // The thread has just ended.
    return 0
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
