import { randomBytes } from 'node:crypto'
import { test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement, expectFoundEverywhere } from './support/agreement.ts'
import { separateDirectories, shareSecret, startMember } from './support/member.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('roots without a shared directory join by address and secret, and find each other’s actors', async () => {
  const [one, two, three] = separateDirectories(runtime.path, 3) as [string, string, string]
  shareSecret('hosts', [one, two, three], randomBytes(32))
  const first = await startMember({ name: 'first', runtimeDir: one, actors: ['a'] })
  const second = await startMember({ name: 'second', runtimeDir: two, actors: ['b'], join: first.addresses })
  // it knows of the second one only; the list may name more, and even the one that reads it
  const third = await startMember({ name: 'third', runtimeDir: three, join: second.addresses })
  const names = ['first', 'second', 'third', 'a', 'b']
  await expectAgreement([first, second, third], names, 10_000)
  await expectFoundEverywhere([first, second, third], names)
  for (const member of [third, second, first]) await member.leave()
})
