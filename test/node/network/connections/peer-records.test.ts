import { expect, test } from 'vitest'
import { MAX_REMEMBERED_ROUTES, PeerRecords } from '../../../../node/network/connections/peer-records.ts'

test('callers share a running attempt, and the next one starts anew', async () => {
  const record = new PeerRecords().of('a')
  let starts = 0
  const search = async () => {
    starts += 1
    return await Promise.resolve(undefined)
  }
  await Promise.all([record.share('search', search), record.share('search', search)])
  expect([starts, record.isIdle]).toEqual([1, true])
  await record.share('search', search)
  expect(starts).toBe(2)
})

test('the records are bounded, but none is forgotten while an attempt runs', () => {
  const records = new PeerRecords()
  void records.of('busy').share('search', () => new Promise(() => {}))
  for (let n = 0; n < MAX_REMEMBERED_ROUTES; n++) records.of(`peer ${n}`)
  expect(['busy', 'peer 0', 'peer 1'].map((peer) => records.find(peer) !== undefined)).toEqual([true, false, true])
})
