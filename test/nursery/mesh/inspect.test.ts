import { expect, test } from 'vitest'
import { claim, failAfter, InvalidArgument, joinMesh } from '../../../index.ts'
import { discovery, type DiscoveryEvent } from '../../../observe.ts'
import { MAX_SNAPSHOT_ENTRIES, SNAPSHOT_MEMBERS } from '../../../discovery/shell/snapshot.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test('a snapshot is paged, and rejects an invalid limit or cursor', async () => {
  await using _mesh = await joinMesh()
  expect(discovery.snapshot({ limit: 0 })).toMatchObject({ members: [], next: null, counts: { actors: 1 } })
  const { members } = discovery.snapshot({ limit: 1 })
  expect(members).toHaveLength(1)
  expect(discovery.snapshot({ limit: SNAPSHOT_MEMBERS }).members).toEqual(members)
  for (const limit of [-1, 1.5, MAX_SNAPSHOT_ENTRIES + 1, '3', Number.NaN] as number[])
    expect(() => discovery.snapshot({ limit })).toThrow(InvalidArgument)
  expect(() => discovery.snapshot({ after: 7 as never })).toThrow('after must be a string, got 7')
  for (const after of ['', 'x', '1.'])
    expect(() => discovery.snapshot({ after })).toThrow("after must be the 'next' of an earlier snapshot")
})

test('a claim appears in events when granted and released, and in the snapshot while held', async () => {
  await using _mesh = await joinMesh()
  const seen: DiscoveryEvent[] = []
  const watching = failAfter(deadline(10_000), async () => {
    for await (const event of discovery.events()) {
      if (event.type === 'claimed' || event.type === 'claimLost') seen.push(event)
      if (event.type === 'claimLost') break
    }
  })
  const crown = await failAfter(deadline(10_000), () => claim('crown'))
  const { term, serial } = crown.token
  expect(discovery.snapshot().claims).toEqual([{ name: 'crown', held: { term, serial }, holder: null }])
  await crown.release()
  await watching
  expect(seen).toMatchObject([
    { type: 'claimed', name: 'crown', term, serial },
    { type: 'claimLost', name: 'crown', why: 'released', holder: undefined },
  ])
  expect(discovery.snapshot().claims).toEqual([])
})

test('snapshots and events need an actor', () => {
  expect(() => discovery.snapshot()).toThrow(expect.objectContaining({ code: 'NO_ACTOR' }))
  expect(() => discovery.events()).toThrow(expect.objectContaining({ code: 'NO_ACTOR' }))
})
