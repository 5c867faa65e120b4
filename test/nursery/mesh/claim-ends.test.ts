// A name passes on only when its work has ended.
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  Cancelled,
  cancelScope,
  claim,
  currentActor,
  expose,
  failAfter,
  findActors,
  getArbiter,
  joinMesh,
  openNursery,
  singleton,
  sleep,
} from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { eventually, fakeClock, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

/** Less than a lost release would cost. */
const PROMPT_MS = profiles.lan.claimLease - profiles.lan.claimRenew
const log: string[] = []

async function work(): Promise<void> {
  const { name } = currentActor()
  log.push(`${name} begins`)
  try {
    await sleep(Infinity)
  } finally {
    await delay(100)
    log.push(`${name} ends`)
  }
}

/** Returns at once, so that no served call stands for the work. */
export function leadInBackground(): void {
  void failureOf(singleton('job', work))
}
const jobs = expose(import.meta, { leadInBackground }, 'claim-ends')

async function startArbiter(mesh: TestMesh): Promise<[arbiter: TestActor, other: TestActor]> {
  const roots = await Array.fromAsync(['a', 'b', 'c'], async (name) => await mesh.startActor(name))
  const [{ portal }] = await Promise.all([roots[0]!.act(getArbiter), ...roots.map((root) => root.act(getArbiter))])
  return [roots.find(({ id }) => id === portal.id)!, roots.find(({ id }) => id !== portal.id)!]
}

describe.each(['arbiter', 'other root'])('when the %s leaves', (who) => {
  const holders = {
    'its singleton': leadInBackground,
    "its child's singleton": () =>
      void failureOf(
        openNursery(async (nursery) => {
          const child = await nursery.startActor('child', { modules: [jobs] })
          await child.run(leadInBackground)
        }),
      ),
    'a claim that it never releases': async () => {
      await claim('job')
      currentActor().onExit(async () => await delay(50).then(() => void log.push('exit ends')))
      log.push('exit begins')
    },
  }

  test.each(Object.entries(holders))('%s passes on at once after its clean-up', async (_, hold) => {
    log.length = 0
    await using mesh = await openTestMesh({ mesh: 'ends', profile: 'lan', arbiter: { quorum: ['a', 'b', 'c'] } })
    const pair = await startArbiter(mesh)
    const [holder, next] = who === 'arbiter' ? pair : pair.toReversed()
    await holder!.act(hold)
    await eventually('it is held', () => log.length > 0)
    const passed = next!.act(() => failAfter(PROMPT_MS, () => singleton('job', () => log.push('next runs'))))
    await holder!.leave()
    await passed
    expect(log).toEqual([expect.stringMatching(/begins/), expect.stringMatching(/ends/), 'next runs'])
  })
})

test('look-ups skip an actor that is stopping, although its work still has the name', async () => {
  await using mesh = await openTestMesh({ profile: 'lan' })
  const holder = await mesh.startActor('holder')
  const cleanUp = Promise.withResolvers<void>()
  const lock = await holder.act(() => claim('job'))
  void failureOf(holder.act(() => openNursery(() => lock.run(() => cleanUp.promise))))
  const leaving = holder.leave()
  await eventually('it is not found', () => mesh.act(() => findActors('holder').length === 0))
  await expect(mesh.act(() => claim('job', { wait: false }))).rejects.toMatchObject({ code: 'NAME_TAKEN' })
  cleanUp.resolve()
  await leaving
})

test('work that outlasts the grace period is named, and keeps its name until the lease has run out', async () => {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh({ profile: 'lan' })
  const holder = await mesh.startActor('holder')
  const lock = await holder.act(() => claim('job'))
  void holder.act(() => lock.run(() => new Promise(() => {})))
  const next = mesh.act(() => claim('job'))
  await holder.leave()
  expect(lines).toEqual([expect.stringContaining("the work under the claim 'job'")])
  expect(lock.signal.aborted).toBe(true)
  const { claimLease, claimRenew } = profiles.lan
  expect(await advanceUntil(clock, 'it passes on', next)).toBeGreaterThan(claimLease - 2 * claimRenew)
})

test('leave() cancels and awaits work whose scope is older than the actor', async () => {
  log.length = 0
  await cancelScope(async () => {
    const mesh = await joinMesh({ name: 'service' })
    const leading = failureOf(singleton('job', work))
    await eventually('it is held', () => log.length > 0)
    await mesh.leave()
    expect(log).toEqual(['service begins', 'service ends'])
    expect(await leading).toBeInstanceOf(Cancelled)
  })
})
