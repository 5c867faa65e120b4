import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, describe, expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import type { Program } from '../support/program.ts'
import { ALL_RELEASES } from '../support/released.ts'
import { sideBySide } from '../support/side-by-side.ts'
import { contend, expectHandover, meet, meshHosts, type Side, startClaimant, untilHeld } from './support/claimants.ts'
import { block, type Verdict } from './support/firewall.ts'
import { monotonic } from './support/monotonic.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const { loopback, lan, wan } = profiles
const RESET = 'reject with tcp reset'
const LOOPBACK: Side = { profile: 'loopback' }
const LAN: Side = { profile: 'lan' }
const WAN: Side = { profile: 'wan' }

type Cut = [holder: Side, where: 'root' | 'child', arbiter: Side, verdict: Verdict]
type Election = [arbiter: Side, voters: Side, verdict: Verdict]

/** Cuts a holder off from the arbiter. Returns the milliseconds until it lost the claim, and until the claim moved. */
async function cutOff(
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
async function cutOffArbiter([ofArbiter, ofVoters, verdict]: Election, skip: (why: string) => never): Promise<void> {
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
  await expectHandover(arbiter, ...voters)
}

describe.skipIf(reason !== undefined)(
  `leases${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: INSTALL_MS },
  () => {
    expectNothingLeft()

    // The cases of one test run side by side, and a skip must not come from within them.
    beforeEach(({ skip }) => meshHosts(1, skip)[Symbol.dispose]())

    test('give a claim one holder, whatever the profiles and the firewall', async ({ skip }) => {
      const cuts: Cut[] = [
        [LAN, 'child', LAN, 'reject'],
        [WAN, 'root', LOOPBACK, 'drop'],
        [LAN, 'child', LOOPBACK, RESET],
        [LOOPBACK, 'root', WAN, RESET],
      ]
      await sideBySide(cuts, (cut) => cutOff(cut, skip))
    })

    test.for(ALL_RELEASES)('give a claim one holder beside release %s', async (release, { skip }) => {
      // A released arbiter takes a refusal for a death, so its firewall drops.
      const cuts: Cut[] = [
        [{ ...WAN, release }, 'root', LOOPBACK, RESET],
        [{ ...LAN, release }, 'child', LOOPBACK, 'drop'],
        [WAN, 'root', { ...LOOPBACK, release }, 'drop'],
        [LAN, 'child', { ...LOOPBACK, release }, 'drop'],
      ]
      await sideBySide(cuts, (cut) => cutOff(cut, skip))
    })

    test('are not lengthened for a released holder with the same profile', async ({ skip }) => {
      await sideBySide(ALL_RELEASES, async (release) => {
        const { movedMs } = await cutOff([{ ...LAN, release }, 'child', LAN, 'drop'], skip)
        expect(movedMs).toBeLessThan(wan.claimLease - lan.claimRenew)
      })
    })

    test('are not shortened under a released arbiter with the same profile', async ({ skip }) => {
      await sideBySide(ALL_RELEASES, async (release) => {
        const { lostMs } = await cutOff([LAN, 'child', { ...LAN, release }, 'drop'], skip)
        expect(lostMs).toBeGreaterThan(loopback.claimLease)
      })
    })

    test.for(['the same host', 'another host'])(
      "end at once when a root on the holder's machine sees it exit, with the arbiter on %s",
      async (place, { skip }) => {
        using machines = meshHosts(2, skip)
        const [one, two] = machines.hosts as [Host, Host]
        const home = place === 'the same host' ? one : two
        await using arbiter = await startClaimant(machines, one, 'first', WAN)
        await using witness = home === one ? undefined : await startClaimant(machines, two, 'witness', WAN)
        await using holder = await startClaimant(machines, home, 'holder', WAN, { port: 0 })
        await meet(witness ?? arbiter, 'holder')
        await contend(holder, arbiter)
        holder.kill()
        const [before, after] = await expectHandover(holder, arbiter)
        expect(after.from - before.until).toBeLessThan(wan.claimLease / 3)
      },
    )

    test('run out when nobody sees the holder exit', async ({ skip }) => {
      using machines = meshHosts(2, skip)
      const [one, two] = machines.hosts as [Host, Host]
      await using arbiter = await startClaimant(machines, one, 'first', LAN)
      await using holder = await startClaimant(machines, two, 'holder', LAN)
      await contend(holder, arbiter)
      holder.kill()
      const [before, after] = await expectHandover(holder, arbiter)
      expect(after.from - before.until).toBeGreaterThan(lan.claimLease - lan.claimRenew)
    })

    test('let one root run the work, when this build is the arbiter', async ({ skip }) => {
      const released = ALL_RELEASES.map((release): Election => [WAN, { ...LAN, release }, 'drop'])
      await sideBySide<Election>([[WAN, LAN, RESET], ...released], (election) => cutOffArbiter(election, skip))
    })

    test('let one root run the work, when a release is the arbiter', async ({ skip }) => {
      const elections = ALL_RELEASES.map((release): Election => [{ ...WAN, release }, LAN, RESET])
      await sideBySide(elections, (election) => cutOffArbiter(election, skip))
    })
  },
)
