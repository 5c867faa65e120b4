import { expect, test } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { countRoundTrips } from '../support/round-trips.ts'

test(
  "a join by address takes one dial and 6 round trips, a first call 4, and a stream's first item 1",
  { timeout: deadline(60_000) },
  async () => {
    expect(await countRoundTrips()).toEqual({ join: 6, joinDials: 1, firstCall: 4, firstItem: 1 })
  },
)
