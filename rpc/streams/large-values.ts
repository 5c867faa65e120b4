import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { type ActorRef, Cancelled, LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import type { RunningCall } from './argument-pumps.ts'
import { assembling } from './assembly-budget.ts'
import { Channel } from './channel.ts'
import { releaseEncoded } from '../codec/codec.ts'
import type { HeapAccount } from '../codec/heap-budget.ts'
import { Encoded } from '../codec/value-writer.ts'
import { encodeItem } from './item-sender.ts'
import {
  type CallRequest,
  FAILURE,
  type LaneReply,
  MAX_VALUE_BYTES,
  PART_ARGUMENTS,
  PART_RESULT,
  parseReply,
  PIECE_BYTES,
  RESULT,
} from '../wire/protocol.ts'
import type { StreamArrivals } from './stream-arrivals.ts'
import { cutError } from './stream-cut.ts'
import type { Wire } from '../wire/wire.ts'

/** Opens a stream for one part of a call. */
export type OpenPart = (scope: CancelScope) => Promise<{ readonly wire: Wire }>

/** The scope of a served call, with the account for the values that it receives. */
export type CallScope = CancelScope & { readonly heap?: HeapAccount | undefined }

/** A request whose arguments have arrived. */
export type ReadyRequest = CallRequest & { readonly args: readonly unknown[] }

/** Whether a frame was refused because it is too large for the lane; nothing of it was sent then. */
export function isTooLargeForLane(error: unknown): boolean {
  return error instanceof LimitExceeded && error.limit === 'MAX_FRAME_BYTES'
}

/** Encodes arguments that are too large for the lane. @throws LimitExceeded above `MAX_VALUE_BYTES` */
export function encodeArguments(args: unknown, functionId: string): Uint8Array {
  const body = encodeItem(args, `the list of arguments of ${functionId}`)
  if (args instanceof Encoded) releaseEncoded(args.bytes)
  return body
}

/** Large arguments on their way to the callee. */
export interface Upload {
  /** Stops the transfer if a part is still unsent. Returns true then, because the call can no longer start. */
  withhold(): boolean
}

/**
 * Sends the output of {@link encodeArguments} on its own stream. Stops if the call ends.
 *
 * @param onFailure called if the stream cannot be opened, or is cut
 */
export function sendLargeArguments(
  call: RunningCall,
  peer: ActorRef,
  body: Uint8Array,
  openPart: OpenPart,
  onFailure: (error: unknown) => void,
): Upload {
  const size = body.byteLength
  let channel: Channel | undefined
  const isPartial = (): boolean => (channel?.bytesSent ?? 0) < size
  const scope = whileItRuns(call, onFailure, async (scope) => {
    let isAccepted = false
    channel = new Channel((await openPart(scope)).wire, {
      onEnd: () => {
        isAccepted = true
      },
      onClose: (error) => {
        // A callee that has read the arguments closes the stream without waiting for END.
        if (!scope.cancelled && (!isAccepted || isPartial())) onFailure(cutError(peer, error))
      },
    })
    scope.onCancel(() => channel!.close())
    channel.hello(call.id, PART_ARGUMENTS)
    try {
      await channel.sendValue(body)
      channel.end()
    } catch {
      // `onClose` has reported it.
    }
  })
  return {
    withhold: () => {
      if (!isPartial()) return false
      const reason = new Cancelled('the caller', 'it withholds the arguments')
      // A close would still send what is queued.
      channel?.abort(reason)
      scope.cancel(reason)
      return true
    },
  }
}

/** Completes a request, receiving its arguments from their own stream if they were too large for the lane. */
export async function receiveArguments(
  request: CallRequest,
  arrivals: StreamArrivals,
  peer: string,
  scope: CallScope,
): Promise<ReadyRequest> {
  if (request.args !== null) return { ...request, args: request.args }
  const channel = await arrivals.expect(peer, request.id, PART_ARGUMENTS, scope)
  try {
    channel.chargeTo(scope.heap)
    channel.end()
    const { value: args } = await scope.run(async () => await channel.next())
    if (!Array.isArray(args) || request.streams.some(([index]) => index >= args.length))
      throw new ProtocolError('the large arguments of a call are not a valid list')
    return { ...request, args: args as unknown[] }
  } finally {
    channel.close()
  }
}

/**
 * Sends an outcome that is too large for the lane, on a stream that the caller opens.
 *
 * @param frame the RESULT or FAILURE
 * @param announce notifies the caller on the lane
 * @throws LimitExceeded above `MAX_VALUE_BYTES`, before anything is announced
 */
export async function offerLargeOutcome(
  frame: readonly unknown[],
  what: string,
  announce: () => void,
  arrival: () => Promise<Channel>,
  scope: CancelScope,
): Promise<void> {
  const value = frame.at(-1)
  // If the value is sure to fit, it is encoded while the announcement travels.
  const isEarly = surelyFits(value)
  if (isEarly) announce()
  const body = encodeItem(frame, what)
  if (value instanceof Encoded) releaseEncoded(value.bytes)
  if (!isEarly) announce()
  const channel = await arrival()
  try {
    await scope.run(async () => await channel.sendValue(body))
    channel.end()
  } catch (error) {
    channel.abort(error as Error)
    throw error
  }
}

function surelyFits(value: unknown): boolean {
  const bytes = value instanceof Encoded ? value.bytes : value
  return ArrayBuffer.isView(bytes) && bytes.byteLength < MAX_VALUE_BYTES - PIECE_BYTES
}

/** Fetches an announced outcome. Calls `onReply` with the RESULT or FAILURE, or `onFailure` if the transfer fails. */
export function fetchLargeOutcome(
  call: RunningCall,
  peer: ActorRef,
  openPart: OpenPart,
  onReply: (reply: LaneReply) => void,
  onFailure: (error: unknown) => void,
): void {
  whileItRuns(call, onFailure, async (scope) => {
    const channel = new Channel((await openPart(scope)).wire, {}, assembling.of(peer.id))
    try {
      scope.onCancel(() => channel.close())
      channel.hello(call.id, PART_RESULT)
      channel.end()
      const { done, value } = await channel.next()
      if (done) throw new ProtocolError('a large outcome was announced and did not come')
      const reply = parseReply(value)
      if (reply.id !== call.id) throw new ProtocolError('a large outcome belongs to another call')
      if (reply.type !== RESULT && reply.type !== FAILURE)
        throw new ProtocolError('a large outcome is neither RESULT nor FAILURE')
      onReply(reply)
    } catch (cause) {
      throw cause instanceof ProtocolError ? cutError(peer, cause) : cause
    }
  })
}

/** Runs `body` in a scope that is cancelled when the call ends, and reports its failure until then. */
function whileItRuns(
  call: RunningCall,
  onFailure: (error: unknown) => void,
  body: (scope: CancelScope) => Promise<void>,
): CancelScope {
  const scope = new CancelScope()
  const over = (): void => scope.cancel(new Cancelled('the call', 'it has ended'))
  call.outcome.then(over, over)
  scope.run(body, scope).catch((error: unknown) => {
    if (!scope.cancelled) onFailure(error)
  })
  return scope
}
