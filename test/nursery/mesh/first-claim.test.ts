// When a root that starts alone grants its first claim, what it warns of, and which tokens a joiner gets.
import { describe, expect, onTestFinished, test } from 'vitest'
import { openMesh } from '../../../discovery/admission/mesh-files.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { keepHasMet, keepOffset, readKeptOffset } from '../../../discovery/seeds/kept-values.ts'
import { claim, getArbiter, joinMesh, type MeshOptions, singleton, sleep, topic } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { cutOff, eventually, fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const { claimLease } = profiles.loopback
/** Nothing listens on this port. */
const REFUSING = { join: '127.0.0.1:1' }

function watchLog(): string[] {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  return lines
}

/** Starts a root alone, and returns whether its first claim has waited for the old leases. */
async function waitsAtStart(options: MeshOptions, then?: () => Promise<unknown>): Promise<boolean> {
  await using _mesh = await joinMesh({ ...options, profile: 'loopback' })
  using clock = fakeClock({ mesh: true })
  const ms = await advanceUntil(clock, 'it is granted', claim('job'))
  await then?.()
  return ms > claimLease
}

describe('a root that starts alone', () => {
  test('grants at once in a mesh that has never left its machine', async () => {
    expect([await waitsAtStart({ mesh: 'local' }), await waitsAtStart({ mesh: 'local' })]).toEqual([false, false])
  })

  test('waits out the old leases although its seed refuses, unless it has just made the secret', async () => {
    const options = { mesh: 'seeded', ...REFUSING }
    expect([await waitsAtStart(options), await waitsAtStart(options)]).toEqual([false, true])
  })

  test('waits once its machine has met another, and warns of its claim and its flush', async () => {
    await waitsAtStart({ mesh: 'met' })
    const files = await openMesh('met')
    await keepHasMet(files.hasMet, true)
    await files.rendezvous.close()
    const lines = watchLog()
    const news = topic('news')
    const flushTwice = () => news.flush().then(() => news.flush())
    expect(await waitsAtStart({ mesh: 'met' }, flushTwice)).toBe(true)
    expect(lines).toEqual([
      expect.stringMatching(/'job'.*other machines.*'replicas'/),
      expect.stringMatching(/flush.*other machines/),
    ])
  })
})

describe('the holder of a name', () => {
  test('warns while it is at work, when its root loses exactly half of the roots that stay', async () => {
    const lines = watchLog()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const [host, laptop] = [await mesh.startActor('host'), await mesh.startActor('laptop')]
    const begun = Promise.withResolvers<void>()
    const work = async () => {
      begun.resolve()
      await sleep(Infinity)
    }
    void failureOf(mesh.act(() => singleton('job', work)))
    await begun.promise
    await host.leave()
    await clock.advance(10_000)
    expect(lines).toEqual([])
    using _partition = cutOff(laptop)
    await advanceUntil(clock, 'it warns', () => lines.some((line) => /'job'.*1 of the 2 roots.*'replicas'/.test(line)))
  })

  test('does not warn of a root that was seen to exit', async () => {
    const lines = watchLog()
    await using mesh = await openTestMesh({ profile: 'lan' })
    await (await mesh.startActor('other')).die()
    await mesh.act(() => singleton('job', () => {}))
    expect(lines).toEqual([])
  })
})

test('a joiner lifts the tokens above those of a later mesh that its machine has seen, and only once', async () => {
  await using mesh = await openTestMesh({ mesh: 'lifted', profile: 'lan' })
  const tokenOfJob = async (then?: () => Promise<void>): Promise<number> => {
    const job = await mesh.startActor('job')
    const term = await job.act(() => singleton('import', ({ token }) => token.term))
    await job.act(async () => await then?.())
    await job.leave()
    return term
  }
  const ofLaterMesh = Date.now() + 60_000
  await tokenOfJob(async () => {
    const { termOffset } = currentRuntime().options.files!
    await eventually('the job has saved its own offset', async () => (await readKeptOffset(termOffset)) > 0)
    await keepOffset(termOffset, ofLaterMesh)
  })
  const lifted = await tokenOfJob()
  // The later mesh may have had elections too.
  expect(lifted).toBeGreaterThan(ofLaterMesh + 1_000)
  expect([await tokenOfJob(), (await mesh.act(getArbiter)).term]).toEqual([lifted, lifted])
})
