import { execFileSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import type { ProfileName } from '../../../discovery/records/profile.ts'
import { between, pick, type Rng, shuffled } from '../../simulator/rng.ts'
import { eventually } from '../../support/eventually.ts'
import { block, forgetConnections, resetConnections, type Verdict } from './firewall.ts'
import type { Host } from './network.ts'
import { freeze } from './routes.ts'
import { type Root, ROOTS, type Workload } from './workload.ts'

/** The longest fault. It outlasts a claim's lease in profile `lan`. */
const LONGEST_MS = 12_000
/** Faults between two waits for a grant. Without such waits, no arbiter would outlast its grace period. */
const BURST = 3
/** Longer than a lease in profile `wan`, and than it takes to find a dead connection. */
export const HEAL_MS = 60_000

interface Strike {
  readonly workload: Workload
  readonly root: Root
  /** The root or its child. */
  readonly actor: string
  readonly ms: number
  /** The hosts that a firewall separates from the root's. */
  readonly others: readonly Host[]
  /** The profile of the root after a restart. */
  readonly profile: ProfileName
}

/** The faults of a host's network. They may overlap with any other. */
const NETWORK_FAULTS = {
  'drop packets': firewall('drop'),
  'reject by ICMP': firewall('reject'),
  'reject by reset': firewall('reject with tcp reset'),
  'reset connections': async ({ workload, root, ms }: Strike) => {
    using _ = resetConnections(workload.machines.network.router, workload.hostOf(root))
    await delay(ms)
  },
  // A firewall never remembers them again, so the rules stay while the mesh heals.
  'forget connections': async ({ workload, root }: Strike) =>
    void forgetConnections(workload.machines.network.router, workload.hostOf(root)),
}

/** The faults inside a host. They come one at a time, because an elector rightly refuses to start on a full disk. */
const LOCAL_FAULTS = {
  'kill the root': async ({ workload, root, ms, profile }: Strike) => {
    await workload.kill(root.name)
    await delay(ms / 4)
    await workload.start(root, profile)
  },
  'kill the child': async ({ workload, root }: Strike) => {
    const name = `${root.name}.child`
    const pid = workload.pidOf(name)
    await workload.kill(name)
    await eventually(`${name} is restarted`, () => workload.pidOf(name) !== pid, 30_000)
  },
  freeze: async ({ workload, actor, ms }: Strike) => {
    using _ = freeze(workload.pidOf(actor))
    await delay(ms)
  },
  'use up file descriptors': async ({ workload, actor, ms }: Strike) => {
    const prlimit = (...args: string[]): string =>
      execFileSync('prlimit', ['--pid', String(workload.pidOf(actor)), ...args], { encoding: 'utf8' }).trim()
    const before = prlimit('--nofile', '--output=SOFT', '--noheadings')
    prlimit('--nofile=10:')
    await delay(ms)
    prlimit(`--nofile=${before}:`)
  },
  'fill the disk': async ({ workload, root, ms }: Strike) => {
    workload.diskOf(root).fill(ms % 2 === 0 ? 'bytes' : 'inodes')
    await delay(ms)
    workload.diskOf(root).free()
  },
}

const FAULTS = { ...NETWORK_FAULTS, ...LOCAL_FAULTS }

function firewall(verdict: Verdict): (strike: Strike) => Promise<void> {
  return async ({ workload, root, others, ms }) => {
    using _ = block(workload.machines.network.router, workload.hostOf(root), others, verdict)
    await delay(ms)
  }
}

/** Electors never draw `wan`, whose grace period of 40 s would leave a storm without claims. */
export function drawProfile(random: Rng, { isElector }: Root): ProfileName {
  return pick(random, isElector ? (['loopback', 'lan'] as const) : (['loopback', 'loopback', 'lan', 'wan'] as const))!
}

/**
 * Injects faults for `ms`, and waits until the last is over. Each round has every kind once, so a storm runs at least
 * one round. The seed fixes the faults, but not which root is the arbiter when one aims at it.
 */
export async function injectFaults(
  workload: Workload,
  random: Rng,
  ms: number,
  note: (event: string) => void,
): Promise<void> {
  const end = performance.now() + ms
  const running: Promise<void>[] = []
  const failures: unknown[] = []
  const lastLocal = new Map<Host, Promise<void>>()
  do {
    for (const kind of shuffled(random, Object.keys(FAULTS) as (keyof typeof FAULTS)[])) {
      await delay(between(random, 200, 4_000))
      const [anyRoot, atArbiter, atChild] = [pick(random, ROOTS)!, random() < 0.35, random() < 0.3]
      const root = (atArbiter ? workload.arbiter() : undefined) ?? anyRoot
      const host = workload.hostOf(root)
      const rest = shuffled(random, workload.machines.hosts).filter((other) => other !== host)
      const strike: Strike = {
        workload,
        root,
        actor: atChild ? `${root.name}.child` : root.name,
        ms: Math.round(between(random, 500, LONGEST_MS)),
        others: rest.slice(0, pick(random, [1, 2, Infinity, Infinity])),
        profile: drawProfile(random, root),
      }
      const inject = async (): Promise<void> => {
        const { actor, others, profile } = strike
        note(`${kind} at ${actor} for ${strike.ms} ms (hosts ${others.map(({ number }) => number).join()}; ${profile})`)
        await FAULTS[kind](strike).catch((error: unknown) => void failures.push(error))
      }
      const isLocal = kind in LOCAL_FAULTS
      const fault = isLocal ? (lastLocal.get(host) ?? Promise.resolve()).then(inject) : inject()
      if (isLocal) lastLocal.set(host, fault)
      if (running.push(fault) < BURST) continue
      await Promise.all(running.splice(0))
      if (failures.length > 0) throw failures[0]
      note('calm')
      await workload.untilGranted(HEAL_MS)
    }
  } while (performance.now() < end)
  await Promise.all(running)
  if (failures.length > 0) throw failures[0]
}
