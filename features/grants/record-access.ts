import type { ActorRef, NotGranted } from '../../node/errors/errors.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'
import type { GrantInfo } from './grant-info.ts'

/** Different refusals that an actor records in a minute. @limit Internal */
// A peer must not be able to flush the history.
const REFUSALS_PER_MINUTE = 20

/** Records that a grant or a guest's invitation was issued or revoked. */
export function recordGrant(
  history: HistoryWriter | undefined,
  type: 'granted' | 'revoked',
  { id, kind, to, at, can, expires }: GrantInfo,
  by: ActorRef,
  why?: string,
): void {
  const subject = to === undefined ? undefined : { name: kind, id: to }
  history?.record({ type, subject, by, what: can.join(', ').slice(0, 1_000), why, data: { id, kind, at, expires } })
}

const recent = new WeakMap<HistoryWriter, { readonly since: number; readonly keys: Set<string> }>()

/** Records a refusal, once a minute for each peer and right. */
export function recordRefusal(history: HistoryWriter | undefined, subject: ActorRef, { right }: NotGranted): void {
  if (history === undefined) return
  const now = performance.now()
  if (now - (recent.get(history)?.since ?? -Infinity) >= 60_000) recent.set(history, { since: now, keys: new Set() })
  const { keys } = recent.get(history)!
  const key = `${subject.id} ${right}`
  if (keys.has(key) || keys.size >= REFUSALS_PER_MINUTE) return
  keys.add(key)
  const why = keys.size === REFUSALS_PER_MINUTE ? 'further refusals of this minute are not recorded' : undefined
  history.record({ type: 'refused', subject, what: right, why })
}
