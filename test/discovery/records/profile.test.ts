import { describe, expect, test } from 'vitest'
import { profiles } from '../../../discovery/records/profile.ts'

describe.each(Object.values(profiles))('the times of $name', (profile) => {
  test('a lease outlives two lost beats', () => expect(profile.lease).toBeGreaterThanOrEqual(3 * profile.heartbeat))

  test('a ballot and the head starts of a committee fit into a lease', () => {
    expect(profile.ballot + 5 * profile.rankDelay).toBeLessThan(profile.lease)
  })

  test('a death is verified sooner than a lease runs out', () => expect(profile.grace).toBeLessThan(profile.lease))

  test('joining is tried more than once', () => expect(profile.joinWait).toBeGreaterThan(2 * profile.joinRetry))

  test('hidden records and tombstones outlast many syncs', () => {
    expect(profile.hiddenTtl).toBeGreaterThan(5 * profile.sync)
    expect(profile.tombstoneTtl).toBeGreaterThan(profile.hiddenTtl)
    expect(profile.lostTtl).toBeGreaterThan(profile.tombstoneTtl)
  })
})
