import { expect, test } from 'vitest'
import { failAfter, FencedOut, RemoteActorError } from '../../../index.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { check, isHeld, take } from '../fixtures/claiming.ts'
import { inMesh, startRoot } from './support/claimants.ts'

useRuntimeDir()
expectNothingLeft()

const { claimLease } = profiles.loopback

test('a frozen holder loses its claim after the lease, and is fenced out when it resumes', () =>
  inMesh(async () => {
    const king = await startRoot('king')
    const heir = await startRoot('heir')
    const first = await king.portal.run(take, 'crown')
    const waiting = heir.portal.run(take, 'crown')
    const stopped = performance.now()
    king.program.kill('SIGSTOP')
    const second = await failAfter(deadline(claimLease + 3_000), () => waiting)
    // the lease was renewed a renewal before the stop at the earliest
    expect(performance.now() - stopped).toBeGreaterThan(claimLease - profiles.loopback.claimRenew)
    expect(second > first).toBe(true)
    king.program.kill('SIGCONT')
    // The others have declared it dead, so it must be dialled again.
    await eventually('the holder answers', async () => (await king.portal.ping()) >= 0)
    const checked = await king.portal.run(check, 'crown').catch((error: unknown) => error)
    expect(checked).toBeInstanceOf(RemoteActorError)
    expect((checked as RemoteActorError).cause).toBeInstanceOf(FencedOut)
    expect(await heir.portal.run(isHeld, 'crown')).toBe(true)
  }))
