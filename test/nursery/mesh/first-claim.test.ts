// When a root that starts alone grants its first claim, what it warns of, and which tokens a joiner gets.
import { describe, expect, onTestFinished, test } from 'vitest'
import { openMesh } from '../../../discovery/admission/mesh-files.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { keepHasMet, keepOffset, readKeptOffset } from '../../../discovery/seeds/kept-values.ts'
import { claim, getArbiter, joinMesh, type MeshOptions, singleton, topic } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { eventually, fakeClock, openTestMesh } from '../../../testing/index.ts'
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

  test('waits out the old leases if it has a port, unless it has just made the secret', async () => {
    const options = { mesh: 'open', listen: ['127.0.0.1:0'], announce: ['192.0.2.1:4001'] }
    expect([await waitsAtStart(options), await waitsAtStart(options)]).toEqual([false, true])
  })

  test('grants nothing while its seed refuses, and says so each minute', async () => {
    const lines = watchLog()
    await using _mesh = await joinMesh({ mesh: 'seeded', profile: 'loopback', ...REFUSING })
    using clock = fakeClock({ mesh: true })
    void failureOf(claim('job'))
    const refusal = failureOf(claim('other', { wait: false }))
    await advanceUntil(clock, 'it gives up', refusal)
    const text = /no arbiter: .* at 127\.0\.0\.1:1 from 'join'.*greenroom arbiter --reset/
    expect(await refusal).toMatchObject({ code: 'NO_ARBITER', message: expect.stringMatching(text) })
    await clock.advance(61_000)
    expect(lines.filter((line) => line.includes("'job'"))).toEqual([
      expect.stringMatching(text),
      expect.stringMatching(text),
    ])
  })

  test('founds nothing if its machine has met another, and knows no roll', async () => {
    const files = await openMesh('upgraded')
    await keepHasMet(files.hasMet, true)
    await files.rendezvous.close()
    for (let start = 0; start < 2; start++) {
      await using _mesh = await joinMesh({ mesh: 'upgraded' })
      using clock = fakeClock({ mesh: true })
      const refusal = failureOf(claim('job', { wait: false }))
      await advanceUntil(clock, 'it gives up', refusal)
      expect(await refusal).toMatchObject({
        code: 'NO_ARBITER',
        message: expect.stringContaining('a mesh with others'),
      })
    }
  })

  test('waits once its machine has met another, and warns of its flush', async () => {
    await waitsAtStart({ mesh: 'met' })
    const files = await openMesh('met')
    await keepHasMet(files.hasMet, true)
    await files.rendezvous.close()
    const lines = watchLog()
    const news = topic('news')
    const flushTwice = () => news.flush().then(() => news.flush())
    expect(await waitsAtStart({ mesh: 'met' }, flushTwice)).toBe(true)
    expect(lines).toEqual([expect.stringMatching(/flush.*other machines/)])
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
