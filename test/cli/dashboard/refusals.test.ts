import { expect, test } from 'vitest'
import { refusalIn, withoutFlags } from '../../../durable/workflow/format/retry-types.ts'
import type { OperationEntry } from '../../../durable/workflow/format/journal.ts'
import { cleanedUp, describeChildRefusal, GO_BACK } from '../../../durable/workflow/retry/refusal.ts'

const refund = (isShielded: boolean) => cleanedUp([{ id: 'refund#1', isShielded } as OperationEntry])
const UNDONE = "it has run 'refund#1' after its failure, so going on could build on work that was undone"

test.each([
  [refusalIn(false)!, 'nothing has failed'],
  [refund(true).reason, UNDONE],
  [refund(false).reason, UNDONE],
  [describeChildRefusal('p1', refund(false)), `the child 'p1' cannot go on: ${UNDONE}`],
  [`its code still throws (Error: a. b): deploy the fix first, or ${GO_BACK}`, 'its code still throws (Error: a. b)'],
  ['a newer run is taking its place', 'a newer run is taking its place'],
])("a retry's refusal keeps its cause in the page, and loses its flags (%#)", (refusal, shown) => {
  expect(withoutFlags(refusal)).toBe(shown)
})
