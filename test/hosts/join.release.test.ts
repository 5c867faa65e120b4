import { randomBytes, randomInt } from 'node:crypto'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement } from './support/agreement.ts'
import { separateDirectories, shareSecret, startMember } from './support/member.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('a root connects to a seed that starts later', async () => {
  const [one, two] = separateDirectories(runtime.path, 2) as [string, string]
  shareSecret('hosts', [one, two], randomBytes(32))
  // The system hands out no port in this range, so no other test takes it while the root is down.
  const listen = [`/ip4/127.0.0.1/tcp/${randomInt(20_000, 30_000)}`]
  const before = await startMember({ name: 'late', runtimeDir: one, identity: 'kept', listen })
  const [address = ''] = before.addresses
  await before.leave()
  const early = await startMember({ name: 'early', runtimeDir: two, join: [address] })
  expect((await early.sight()).actors.map(({ name }) => name)).toEqual(['early'])
  const late = await startMember({ name: 'late', runtimeDir: one, identity: 'kept', listen })
  await expectAgreement([early, late], ['early', 'late'], 15_000)
  for (const member of [late, early]) await member.leave()
})
