import { describe, expect, test } from 'vitest'
import { type Profile, profiles } from '../../../discovery/records/profile.ts'
import { readProjectFile } from '../../docs/sources.ts'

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

test('docs/internals/discovery.md gives the times of each profile', () => {
  const [, table = ''] =
    /^## Profiles\n\n.*\n.*\n((?:\|.*\n)+)/m.exec(readProjectFile('docs/internals/discovery.md')) ?? []
  const units: Record<string, number> = { ms: 1, s: 1_000, min: 60_000 }
  const documented = table
    .trim()
    .split('\n')
    .map((row) =>
      [...row.matchAll(/\|([\d. /]+) (ms|s|min)\b/g)].map(([, values = '', unit = '']) =>
        values.split('/').map((value) => Number(value) * units[unit]!),
      ),
    )
  const rows: ((profile: Profile) => number[])[] = [
    ({ batch }) => [batch],
    ({ sync, lostRetry }) => [...new Set([sync, lostRetry])],
    ({ probe }) => [probe.interval],
    ({ probe }) => [...new Set([probe.timeout, probe.indirect])],
    ({ suspicion }) => [suspicion.min, suspicion.max],
    ({ grace }) => [grace],
    ({ dialTimeout }) => [dialTimeout],
    ({ linger }) => [linger],
    ({ heartbeat, lease }) => [heartbeat, lease],
    ({ claimRenew, claimLease }) => [claimRenew, claimLease],
    ({ tombstoneTtl }) => [tombstoneTtl],
  ]
  expect(documented).toEqual(rows.map((row) => Object.values(profiles).map(row)))
})
