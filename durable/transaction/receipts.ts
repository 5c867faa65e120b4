// Which receipts a call writes, and what stored receipts mean for a call. docs/internals/commit-once.md explains why.
import { GreenroomError } from '../../node/errors/errors.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { ORDER_KEPT_MS, type Refusal, type Reply } from '../kind/protocol.ts'
import { ERASED_RESULT } from '../store/format.ts'
import type { StoredReceipt, StoreResult } from '../store/store.ts'
import type { Call, Receipt } from './call.ts'

/** The result in an empty receipt, which only closes its round. */
const NO_BYTES = new Uint8Array()

const SPENT: Refusal = { code: 'SPENT', message: 'an earlier attempt has ended without a change' }

/** Whether a call that has succeeded must store its result. A call that changes nothing can run again, unless it has an id. */
export function storesResult({ receipt, idReceipt }: Call, hasChanges: boolean): boolean {
  return receipt !== undefined && (hasChanges || idReceipt !== undefined)
}

/** @param result undefined if the call has failed, or stores no result */
export function receiptsToWrite(
  { receipt, idReceipt, isRepeat, order }: Call,
  result: Uint8Array | undefined,
): StoredReceipt[] {
  if (receipt === undefined) return []
  // Once a repeat has been answered, even with an error, an earlier attempt that still hangs must not commit.
  if (result === undefined) return isRepeat === true ? [{ ...receipt, result: NO_BYTES }] : []
  if (idReceipt === undefined) return [{ ...receipt, result }]
  const tokens = order === undefined ? [] : [order.token, ...order.closes]
  return [
    { ...receipt, result: NO_BYTES },
    { ...idReceipt, result },
    ...tokens.map((id) => ({ id, expires: receipt.expires + ORDER_KEPT_MS, result: NO_BYTES })),
  ]
}

/**
 * The reply to a call that must not run, or undefined if it may.
 *
 * @param loaded has the receipt of the call's id, or without an id the receipt of its round
 * @param ofRound has the receipt of the round, for a repeat with an id
 * @throws GreenroomError `ERASED`
 */
export function replyFromReceipts(
  call: Call,
  loaded: StoreResult,
  ofRound: StoreResult | undefined,
): Reply | undefined {
  if (loaded.receipt !== undefined && loaded.receipt.byteLength > 0) {
    if (Buffer.compare(loaded.receipt, ERASED_RESULT) === 0)
      throw new GreenroomError(
        'ERASED',
        `this call of ${call.name} has committed before, and its entity and result were erased since: do not repeat it`,
      )
    const isEarlier = call.chain.length > 0 && call.idReceipt !== undefined && ofRound?.receipt === undefined
    return isEarlier ? [decode(loaded.receipt), true] : [decode(loaded.receipt)]
  }
  if (loaded.receipt !== undefined || ofRound?.receipt !== undefined) return SPENT
  if (call.receipt !== undefined && call.receipt.expires <= loaded.purged) return expired(call.receipt, loaded)
  return undefined
}

/** Refuses a call without a receipt if another call has committed in its place. @param ofMark has the call's mark, if stored */
export function refuseChanged({ kind, name, callId, records }: Call, ofMark: StoreResult): Refusal | undefined {
  const earlier = records?.earlierId ?? (ofMark.receipt && Buffer.from(ofMark.receipt).toString())
  // A purge may have deleted the call's own receipt before its mark.
  if (earlier === undefined || earlier === callId) return undefined
  const message = `calls ${kind.name}#${name} with other arguments than an earlier attempt, whose call has committed: pass the same arguments, give each call an id of its own with({ id }), or use with({ fresh: true }) to commit in each attempt. The last two do not know the earlier call, so let the code skip this one if it must not commit too`
  return { code: 'CHANGED_CALL', message, earlier }
}

function expired({ expires }: Receipt, { purged }: StoreResult): Refusal {
  const times = `${new Date(expires).toISOString()}, but the store keeps none up to ${new Date(purged).toISOString()}`
  return { code: 'EXPIRED', purged, message: `the call's receipt expires at ${times}: check the clocks of all hosts` }
}
