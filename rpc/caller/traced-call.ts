import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Tracing, TraceSpan } from '../../node/scopes/tracing.ts'
import { PendingCall } from './pending-call.ts'
import type { CallKind, StreamArgument } from '../wire/protocol.ts'
import type { CallOutcome } from '../stats/stats.ts'
import type { ValueGraph } from '../codec/encode-graph.ts'

/** A call that sends its trace context and ends its span. A subclass, so that untraced calls hold no span. */
export class TracedCall extends PendingCall {
  readonly #span: TraceSpan

  constructor(span: TraceSpan, functionId: string, args: readonly unknown[] | ValueGraph, scope: CancelScope) {
    super(functionId, args, 'value', scope)
    this.#span = span
  }

  override get trace(): string | undefined {
    return this.#span.trace
  }

  protected override onOutcome(outcome: CallOutcome, error?: unknown): void {
    this.#span.end(outcome, error)
  }
}

/** One request of a multi-step call. It sends the current trace context but does not own the span. */
export class RequestInTrace extends PendingCall {
  readonly #trace: string | undefined

  constructor(
    tracing: Tracing,
    functionId: string,
    args: readonly unknown[] | ValueGraph,
    kind: CallKind,
    scope: CancelScope,
    streams: readonly StreamArgument[] | undefined,
  ) {
    super(functionId, args, kind, scope, streams)
    this.#trace = tracing.trace
  }

  override get trace(): string | undefined {
    return this.#trace
  }
}
