import type { TraceSpan } from '../../node/scopes/tracing.ts'
import type { CallScope } from './call-scope.ts'
import { endWithCall } from '../stats/call-span.ts'
import type { ChannelEvents } from '../streams/channel.ts'
import type { OpenedCall } from './open-call.ts'
import type { OpenedContext } from './remote-context.ts'

/** Opens a stream in a span that ends when the stream closes. */
export function openStreamInSpan(
  span: TraceSpan,
  scope: CallScope,
  open: (events: ChannelEvents) => Promise<OpenedCall>,
): Promise<OpenedCall> {
  const gone = Promise.withResolvers<void>()
  const opened = span.run(() => open({ onClose: () => gone.resolve() }))
  void endWithCall(span, opened, gone.promise, (error) => scope.explain(error))
  return opened
}

/** Opens a context in a span that ends with the call. */
export async function openContextInSpan(
  span: TraceSpan,
  scope: CallScope,
  open: () => Promise<OpenedContext>,
): Promise<OpenedContext> {
  const opening = span.run(open)
  const opened = opening.then(({ opened: call }) => call)
  void endWithCall(span, opened, Promise.resolve(), (error) => scope.explain(error))
  return await opening
}
