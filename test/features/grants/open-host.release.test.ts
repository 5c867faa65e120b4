import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { greenroomWith } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { machineIn, startMember } from './support/members.ts'

const directory = useRuntimeDir()
expectNothingLeft()
vi.setConfig({ testTimeout: deadline(180_000) })

// Security: Read a placed actor's calls or variables through its open hosting root
test("an open host shows a guarded actor's stack only to its own user and to holders of the right, although it allows debugging", async () => {
  const [home, server, laptop] = ['a', 'b', 'c'].map((name) => machineIn(directory.path, name))
  const allowSpawn = { directory: join(import.meta.dirname, '../../..') }
  await using host = await startMember(server!, { name: 'host', allowSpawn, allowDebug: true })
  await using owner = await startMember(home!, { name: 'shop', grants: 'required', join: [host.address] })
  await owner.ask('start', 'placed', 'host')
  await host.ask('start', 'open', 'host')
  const stranger = { ...laptop!, GREENROOM_JOIN: host.address }

  expect(await greenroomWith(stranger, 'debug', '--stuck', 'open')).toMatchObject({ code: 0 })
  const refused = await greenroomWith(stranger, 'debug', '--stuck', 'placed')
  expect(refused.code).not.toBe(0)
  expect(String(refused.stderr)).toContain("the right 'debug' is missing")
  expect(await greenroomWith(server!, 'debug', '--stuck', 'placed')).toMatchObject({ code: 0 })
  // The owner's machine has every right.
  const ofOwner = { ...home!, GREENROOM_JOIN: host.address }
  expect(await greenroomWith(ofOwner, 'debug', '--stuck', 'placed')).toMatchObject({ code: 0 })
})
