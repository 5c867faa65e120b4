/** Characters in a trace context. @limit Internal */
// A `traceparent`, then optionally a space and a 512-character `tracestate`.
export const MAX_TRACE_CHARACTERS = 568

type SpanKind = 'internal' | 'client' | 'server'
export type SpanOutcome = 'succeeded' | 'failed' | 'cancelled'
export type SpanAttributes = Readonly<Record<string, string | number | boolean | undefined>>

export interface TraceSpan {
  /** The trace context to send to other actors; undefined if there is none to propagate. */
  readonly trace: string | undefined
  /** Runs a function, and what it starts, inside of the span. */
  run<T>(body: () => T): T
  set(attributes: SpanAttributes): void
  /** Call once. Pass the thrown error, unless it is a requested cancellation. */
  end(outcome: SpanOutcome, error?: unknown): void
}

export interface SpanStart {
  readonly kind: SpanKind
  readonly attributes: SpanAttributes
  /** The parent trace context, or `null` for a new trace; default the active context. */
  readonly from?: string | null | undefined
  /** Start time in milliseconds since the epoch; default now. */
  readonly at?: number | undefined
}

/** An adapter for the program's tracing SDK. */
export interface Tracing {
  start(name: string, span: SpanStart): TraceSpan
  /** The active trace context. */
  readonly trace: string | undefined
  /** Runs a function, and what it starts, in no trace. */
  outside<T>(body: () => T): T
}

/** Undefined without a tracing SDK. A variable instead of a getter, because every call reads it. */
export let tracing: Tracing | undefined

/** For code in another bundle chunk, which would not see the variable change. */
export function currentTracing(): Tracing | undefined {
  return tracing
}

/** Turns tracing on or off for this process. */
export function setTracing(next: Tracing | undefined): void {
  tracing = next
}

const TRACE = /^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(?: [ -~]{1,512})?$/

/**
 * Whether a value is a version 00 `traceparent`, optionally followed by a `tracestate`
 * (https://www.w3.org/TR/trace-context/).
 */
export function isTrace(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_TRACE_CHARACTERS && TRACE.test(value)
}
