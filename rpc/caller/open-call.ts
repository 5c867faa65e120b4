import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, Cancelled } from '../../node/errors/errors.ts'
import { type RunningCall, startCall } from '../streams/argument-pumps.ts'
import { assembling } from '../streams/assembly-budget.ts'
import type { Caller } from './caller.ts'
import type { Target } from './target.ts'
import { Channel, type ChannelEvents } from '../streams/channel.ts'
import type { Lane } from './lane.ts'
import { type CallKind, STREAM_PROTOCOL } from '../wire/protocol.ts'
import { isStream } from '../streams/stream-sources.ts'

/** The part of a caller that opens streams and contexts. A page has its own. */
export type CallOpener = Pick<Caller, 'self' | 'whenUp' | 'laneTo' | 'openWire' | 'openPart'>

/** A call whose data has a stream of its own. */
export interface OpenedCall {
  readonly call: RunningCall
  readonly channel: Channel
}

/** Starts a stream or context call. The callee runs it only once the data stream arrives. */
export async function openCall(
  caller: CallOpener,
  target: Target,
  functionId: string,
  args: readonly unknown[],
  kind: CallKind,
  scope: CancelScope,
  events: ChannelEvents = {},
): Promise<OpenedCall> {
  const open = async (to: Target): Promise<OpenedCall> =>
    await openOnce(caller, to, functionId, args, kind, scope, events)
  // A streaming argument can be read only once, so the call cannot be repeated.
  return args.some(isStream) ? await open(target) : await caller.whenUp(target, scope, open)
}

async function openOnce(
  caller: CallOpener,
  target: Target,
  functionId: string,
  args: readonly unknown[],
  kind: CallKind,
  scope: CancelScope,
  events: ChannelEvents,
): Promise<OpenedCall> {
  let lane: Lane | undefined
  let call: RunningCall | undefined
  try {
    // Send the call first. Otherwise the callee could time the stream out while the call is still queued.
    call = await startCall(args, {
      self: caller.self,
      scope,
      start: async (values, streams) => {
        const to = await caller.laneTo(target, scope)
        const turn = to.openings.acquire(scope)
        if (turn !== undefined) await turn
        lane = to
        // The lane may have been replaced during the wait.
        return await (await caller.laneTo(target, scope)).start(functionId, values, kind, scope, streams)
      },
      openPart: async () => await caller.openPart(target, scope),
    })
    const channel = new Channel(await caller.openWire(target, STREAM_PROTOCOL, scope), events, assembling.of(target.id))
    channel.of = { functionId, peer: target.id, role: 'caller' }
    channel.hello(call.id)
    // The caller sends no items. Ending its side now lets the stream close after the last item.
    if (kind === 'stream') channel.end()
    // The request may be lost with one connection, while the stream is on the next. No call would ever claim it there.
    call.outcome.catch((error: unknown) => {
      if (error instanceof ActorDied && channel.bytesReceived === 0) channel.abort(error)
    })
    return { call, channel }
  } catch (error) {
    call?.cancel(scope.reason ?? new Cancelled('the caller', 'its stream could not be opened'))
    throw error
  } finally {
    lane?.openings.release()
  }
}
