import { expect, test, vi } from 'vitest'
import { joinMesh } from '../../../index.ts'
import { issueGrant, machineId, revokeGrant } from '../../../admin.ts'
import { EXPIRED_GRANT_MS } from '../../../features/grants/grant-store.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { grantsOfActor } from '../../../features/grants/lazy-grants.ts'

useRuntimeDir()

test('a tree forgets a revocation a week after its grant expires, and no update brings that forward', async () => {
  await using _root = await joinMesh({ mesh: 'market', grants: 'required' })
  const grants = grantsOfActor(currentRuntime()).loaded!
  const to = await machineId()
  const short = await issueGrant({ to, can: 'see', expiresInMs: 3_600_000 })
  const long = await issueGrant({ to, can: 'logs' })
  for (const { id } of [short, long]) await revokeGrant(id, { reason: 'unpaid' })
  await grants.receiveUpdate([[long.id, '', short.expires]], null)
  using clock = vi.spyOn(Date, 'now').mockReturnValue(short.expires + EXPIRED_GRANT_MS - 1)
  await grants.keeper!.apply()
  expect(grants.state.revoked).toHaveLength(2)
  clock.mockReturnValue(short.expires + EXPIRED_GRANT_MS + 1)
  await grants.receiveUpdate([[long.id, '', short.expires]], null)
  expect(grants.state.revoked).toEqual([[long.id, 'unpaid', long.expires]])
})
