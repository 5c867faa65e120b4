// Partitions between roots of different profiles and releases, in which a claim must keep one holder.
import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { profiles } from '../../../discovery/records/profile.ts'
import type { Program } from '../../support/program.ts'
import {
  contend,
  expectHandover,
  meet,
  meshHosts,
  type Side,
  startClaimant,
  untilHandover,
  untilHeld,
} from './claimants.ts'
import { block, type Verdict } from './firewall.ts'
import { monotonic } from './monotonic.ts'
import type { Host } from './network.ts'

const { lan, wan } = profiles
export const RESET = 'reject with tcp reset'
export const LOOPBACK: Side = { profile: 'loopback' }
export const LAN: Side = { profile: 'lan' }
export const WAN: Side = { profile: 'wan' }

export type Cut = [holder: Side, where: 'root' | 'child', arbiter: Side, verdict: Verdict]
export type Election = [arbiter: Side, voters: Side, verdict: Verdict]

/** Cuts a holder off from the arbiter. Returns the milliseconds until it lost the claim, and until the claim moved. */
export async function cutOff(
  [ofHolder, where, ofArbiter, verdict]: Cut,
  skip: (why: string) => never,
): Promise<{ lostMs: number; movedMs: number }> {
  using machines = meshHosts(2, skip)
  const [one, two] = machines.hosts as [Host, Host]
  await using arbiter = await startClaimant(machines, one, 'first', ofArbiter)
  await using holder = await startClaimant(machines, two, 'holder', ofHolder)
  await contend(holder, arbiter, where)
  // Two renewals, so that the last one was sent after the roots had learnt each other's profile.
  await delay(2 * Math.min(profiles[ofHolder.profile].claimRenew, lan.claimRenew))
  using _ = block(machines.network.router, two, [one], verdict)
  const cutAt = monotonic()
  const [before, after] = await expectHandover(holder, arbiter)
  expect(before.until).toBeGreaterThan(cutAt)
  return { lostMs: before.until - cutAt, movedMs: after.from - cutAt }
}

/** Cuts an arbiter that runs work off from its voters, and expects that work to move without an overlap. */
export async function cutOffArbiter(
  [ofArbiter, ofVoters, verdict]: Election,
  skip: (why: string) => never,
): Promise<void> {
  using machines = meshHosts(3, skip)
  const quorum = ['first', 'second', 'third']
  const start = async (i: number, side: Side): Promise<Program> => {
    const root = await startClaimant(machines, machines.hosts[i]!, quorum[i]!, side, { quorum })
    root.type('work')
    return root
  }
  const roots = [await start(0, ofArbiter), await start(1, ofArbiter), await start(2, ofArbiter)]
  const elected = await Promise.any(roots.map(async (root, i) => await untilHeld(root).then(() => i)))
  // Any of them may win, so the other two become the voters by a rolling restart.
  const voters: Program[] = []
  for (const i of [0, 1, 2].filter((other) => other !== elected)) {
    await roots[i]![Symbol.asyncDispose]()
    voters.push(await start(i, ofVoters))
    await meet(voters.at(-1)!, quorum[elected]!)
    // A restarted elector abstains for one lease, and then needs a heartbeat.
    await delay(profiles[ofVoters.profile].lease + wan.heartbeat)
  }
  await using arbiter = roots[elected]!
  const host = machines.hosts[elected]!
  expect(arbiter.stdout).not.toContain('lost')
  using _ = block(
    machines.network.router,
    host,
    machines.hosts.filter((other) => other !== host),
    verdict,
  )
  const [before, after] = await untilHandover(arbiter, ...voters)
  expect(after.from).toBeGreaterThan(before.until)
  expect(after.token > before.token).toBe(true)
}
