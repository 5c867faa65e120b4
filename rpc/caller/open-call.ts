import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, Cancelled } from '../../node/errors/errors.ts'
import { type RunningCall, startCall } from '../streams/argument-pumps.ts'
import { assembling } from '../streams/assembly-budget.ts'
import type { Caller } from './caller.ts'
import type { Target } from './target.ts'
import { Channel, type ChannelEvents } from '../streams/channel.ts'
import type { Lane } from './lane.ts'
import { type CallKind, STREAM_PROTOCOL } from '../wire/protocol.ts'
import { isStream } from '../streams/stream-sources.ts'
import type { Wire } from '../wire/wire.ts'

/** The part of a caller that opens streams and contexts. A page has its own. */
export type CallOpener = Pick<Caller, 'self' | 'whenUp' | 'laneNow' | 'laneTo' | 'openWire' | 'openPart'>

/** A call and the channel of its data. */
export interface OpenedCall {
  readonly call: RunningCall
  readonly channel: Channel
}

const NO_EVENTS: ChannelEvents = {}

/** Starts a stream or context call. */
export async function openCall(
  caller: CallOpener,
  target: Target,
  functionId: string,
  args: readonly unknown[],
  kind: CallKind,
  scope: CancelScope,
  events: ChannelEvents = NO_EVENTS,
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
  let channel: Channel | undefined
  let opening: Lane | undefined
  let call: RunningCall | undefined
  const onWire = (wire: Wire): Channel => {
    channel = new Channel(wire, events, assembling.of(target.id))
    channel.of = { functionId, peer: target.id, role: 'caller' }
    return channel
  }
  const onSharedWire = (wire: Wire): void => onWire(wire).beginOnLane(kind, 'caller')
  try {
    // Send the call first. Otherwise the callee could time a stream of its own out while the call is still queued.
    call = await startCall(args, {
      self: caller.self,
      scope,
      start: async (values, streams) => {
        const now = scope.cancelled || target.isSupervised === true ? undefined : caller.laneNow(target)
        const lane = now?.isKnown === true ? now : await knownLane(caller, target, scope)
        if (lane.sharesChannels) return await lane.start(functionId, values, kind, scope, streams, onSharedWire)
        await lane.openings.acquire(scope)
        opening = lane
        // The lane may have been replaced during the wait.
        return await (await caller.laneTo(target, scope)).start(functionId, values, kind, scope, streams)
      },
      openPart: async () => await caller.openPart(target, scope),
    })
    channel ??= greet(onWire(await caller.openWire(target, STREAM_PROTOCOL, scope)), call, kind)
    return { call, channel }
  } catch (error) {
    call?.cancel(scope.reason ?? new Cancelled('the caller', 'its stream could not be opened'))
    throw error
  } finally {
    opening?.openings.release()
  }
}

/**
 * Returns a lane once its callee has said whether it takes channels there. A supervised child must answer each time, so
 * that the call can still go to its next process.
 */
async function knownLane(caller: CallOpener, target: Target, scope: CancelScope): Promise<Lane> {
  const lane = await caller.laneTo(target, scope)
  if (lane.isKnown && target.isSupervised !== true) return lane
  await untilCancelled(scope, lane.answers())
  // The lane may have been lost or replaced during the wait.
  return await caller.laneTo(target, scope)
}

/** Begins a channel that has a libp2p stream of its own, as the last release needs. */
function greet(channel: Channel, call: RunningCall, kind: CallKind): Channel {
  channel.hello(call.id)
  // The caller sends no items. Ending its side now lets the stream close after the last item.
  if (kind === 'stream') channel.end()
  // The request may be lost with one connection, while the stream is on the next. No call would ever claim it there.
  call.outcome.catch((error: unknown) => {
    if (error instanceof ActorDied && channel.bytesReceived === 0) channel.abort(error)
  })
  return channel
}
