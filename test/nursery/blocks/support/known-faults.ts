// Faults that the laws excuse until they are fixed.
import type { Entry, WitnessRecord } from './record.ts'

/** A nursery does not wait for a context that is cancelled while it opens, if it then opens all the same. */
const EXCUSES_LATE_CONTEXTS = true
/** Outside any nursery, a stream's failure is not logged if its reader is cancelled before it has read that. */
const EXCUSES_UNREAD_FAILURES = true

export function isLateContext(record: WitnessRecord, { id, nurseries }: Entry<'began'>): boolean {
  const opened = record.orderOf('opened', id)
  const isEnding = (one: number): boolean =>
    record.orderOf('joined', one) < opened && opened < record.orderOf('left', one)
  const why = record.find('cancelled', id)?.why
  return EXCUSES_LATE_CONTEXTS && nurseries.some(isEnding) && why !== 'it left the context'
}

export function isUnreadFailure(record: WitnessRecord, { id, inCancel }: Entry<'raised'>): boolean {
  const { step, callers, nurseries } = record.find('began', id)!
  const isOpen = (one: number): boolean => record.orderOf('joined', one) > record.orderOf('left', id)
  const hasNursery = callers.length === 0 || nurseries.some(isOpen)
  const isUnread = step === 'stream' && !inCancel && record.find('received', id)?.inCancel === true
  return EXCUSES_UNREAD_FAILURES && isUnread && !hasNursery
}
