import {
  type Attributes,
  type Context,
  context,
  createTraceState,
  isSpanContextValid,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
} from 'opentelemetry-api-1.3'
import { Cancelled, DeadlineExceeded, describeError, GreenroomError, RemoteActorError } from '../node/errors/errors.ts'
import { withoutHiddenValues } from '../node/errors/hidden-values.ts'
import { areaLog } from '../node/actor/log.ts'
import type { SpanAttributes, SpanOutcome, SpanStart, TraceSpan, Tracing } from '../node/scopes/tracing.ts'
import { isError } from '../node/errors/is-error.ts'
import { truncate } from '../node/actor/safe-text.ts'

/** Maximum characters in a span's message or reason. @limit Internal */
export const MAX_SPAN_TEXT = 1_000
/** Maximum characters in a span's stack. @limit Internal */
export const MAX_SPAN_STACK = 8_192
/** The longest `tracestate` that is sent, in characters. A longer one is omitted, as W3C Trace Context allows. */
const MAX_TRACE_STATE = 512
/** Characters of a `traceparent`. */
const TRACE_PARENT = 55

const KINDS = { internal: SpanKind.INTERNAL, client: SpanKind.CLIENT, server: SpanKind.SERVER } as const

/** Returns a tracer that uses the process's registered OpenTelemetry SDK. */
export function openTelemetryTracing(): Tracing {
  return new OpenTelemetry(trace.getTracer('greenroom'))
}

class OpenTelemetry implements Tracing {
  readonly #tracer: Tracer
  readonly #log = areaLog('telemetry')

  constructor(tracer: Tracer) {
    this.#tracer = tracer
  }

  get trace(): string | undefined {
    return textOf(trace.getSpanContext(context.active()))
  }

  start(name: string, { kind, attributes, from, at }: SpanStart): TraceSpan {
    const parent = from === undefined ? context.active() : from === null ? ROOT_CONTEXT : contextOf(from)
    try {
      const options = { kind: KINDS[kind], attributes: attributes as Attributes }
      const span = this.#tracer.startSpan(name, at === undefined ? options : { ...options, startTime: at }, parent)
      return new OpenSpan(span, trace.setSpan(parent, span), kind)
    } catch (error) {
      // A faulty sampler must not fail the call.
      this.#log.warn(`a span could not be started: ${describeError(error)}`)
      const span = trace.wrapSpanContext({ traceId: '', spanId: '', traceFlags: 0 })
      return new OpenSpan(span, parent, kind)
    }
  }

  outside<T>(body: () => T): T {
    return context.with(ROOT_CONTEXT, body)
  }
}

class OpenSpan implements TraceSpan {
  readonly trace: string | undefined
  readonly #span: Span
  readonly #context: Context
  readonly #kind: SpanStart['kind']

  constructor(span: Span, itsContext: Context, kind: SpanStart['kind']) {
    this.#span = span
    this.#context = itsContext
    this.#kind = kind
    this.trace = textOf(span.spanContext())
  }

  run<T>(body: () => T): T {
    return context.with(this.#context, body)
  }

  set(attributes: SpanAttributes): void {
    this.#span.setAttributes(attributes as Attributes)
  }

  end(outcome: SpanOutcome, error?: unknown): void {
    const span = this.#span
    if (span.isRecording()) {
      span.setAttribute('greenroom.outcome', outcome)
      if (outcome !== 'succeeded') this.#recordError(error)
    }
    span.end()
  }

  #recordError(error: unknown): void {
    const span = this.#span
    if (error instanceof Cancelled) {
      span.setAttributes({
        'greenroom.cancelled.by': truncate(error.by, MAX_SPAN_TEXT),
        'greenroom.cancelled.why': truncate(error.why, MAX_SPAN_TEXT),
      })
      // A cancel is intentional, so it counts as an error only if a deadline caused it.
      if (!(error.cause instanceof DeadlineExceeded)) return
    }
    const message = truncate(describeError(error), MAX_SPAN_TEXT)
    const type = typeOf(error)
    span.setStatus({ code: SpanStatusCode.ERROR, message })
    span.setAttribute('error.type', type)
    const stack = this.#stackOf(error)
    span.addEvent('exception', {
      'exception.type': type,
      'exception.message': message,
      ...(stack === undefined ? {} : { 'exception.stacktrace': stack }),
    })
  }

  /** Only local errors get a stack. A remote error's stack is in the remote actor's span. */
  #stackOf(error: unknown): string | undefined {
    if (this.#kind === 'client' || error instanceof RemoteActorError) return undefined
    try {
      const stack = isError(error) ? error.stack : undefined
      return typeof stack === 'string' ? withoutHiddenValues(stack).slice(0, MAX_SPAN_STACK) : undefined
    } catch {
      return undefined
    }
  }
}

/** Returns the code of a greenroom error, or the name of any other. A remote error is unwrapped first. */
function typeOf(error: unknown): string {
  try {
    if (error instanceof RemoteActorError) return typeOf(error.cause)
    if (error instanceof Cancelled && error.cause instanceof DeadlineExceeded) return error.cause.code
    if (error instanceof GreenroomError) return error.code
    return isError(error) ? truncate(error.name, MAX_SPAN_TEXT) : typeof error
  } catch {
    return 'unknown'
  }
}

/**
 * Serialises a span context. Unsampled ones are sent too, so that the callee follows the caller's sampling decision.
 */
function textOf(span: SpanContext | undefined): string | undefined {
  if (span === undefined || !isSpanContextValid(span)) return undefined
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, '0')
  const state = span.traceState?.serialize() ?? ''
  const head = `00-${span.traceId}-${span.spanId}-${flags}`
  return state !== '' && state.length <= MAX_TRACE_STATE && /^[ -~]+$/.test(state) ? `${head} ${state}` : head
}

/** @param text validated by `isTrace` */
function contextOf(text: string): Context {
  const state = text.slice(TRACE_PARENT + 1)
  const [, traceId = '', spanId = '', flags = ''] = text.slice(0, TRACE_PARENT).split('-')
  return trace.setSpanContext(ROOT_CONTEXT, {
    traceId,
    spanId,
    traceFlags: Number.parseInt(flags, 16),
    isRemote: true,
    ...(state === '' ? {} : { traceState: createTraceState(state) }),
  })
}
