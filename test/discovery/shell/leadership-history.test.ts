import { expect, test } from 'vitest'
import { MAX_KEPT_REIGNS, LeadershipHistory } from '../../../discovery/shell/leadership-history.ts'

test('the history keeps the latest terms in arrival order', () => {
  const reigns = new LeadershipHistory()
  for (let term = 1; term <= MAX_KEPT_REIGNS + 5; term++)
    reigns.note({ since: term, term, arbiter: { name: 'a', id: 'x' }, provisional: false })
  const terms = reigns.list().map(({ term }) => term)
  expect(terms).toHaveLength(MAX_KEPT_REIGNS)
  expect([terms[0], terms.at(-1)]).toEqual([6, MAX_KEPT_REIGNS + 5])
})
