import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { setTracing, type TraceSpan, tracing } from '../../node/scopes/tracing.ts'
import { outcomeOf } from '../../rpc/tracing/call-span.ts'
import type { ActorSpec } from '../process/actor-spec.ts'

/** The global key under which all 1.x copies of the OpenTelemetry API store their providers. */
const API = Symbol.for('opentelemetry.js.api.1')

/** Returns the registered providers without loading the API. */
function registered(): { readonly trace?: unknown; readonly metrics?: unknown } {
  return (globalThis as { [API]?: { trace?: unknown; metrics?: unknown } })[API] ?? {}
}

let traceElections: ((discovery: Discovery) => () => void) | undefined

/** Whether the program has registered a metrics SDK. */
export function hasMeters(): boolean {
  return registered().metrics !== undefined
}

/** Turns tracing on if the program has registered a tracing SDK, and off otherwise. */
export async function findTracing(): Promise<void> {
  if (registered().trace === undefined) return setTracing(undefined)
  const loaded = await Promise.all([import('../../telemetry/tracer.ts'), import('../../telemetry/elections.ts')])
  const [{ openTelemetryTracing }, elections] = loaded
  setTracing(openTelemetryTracing())
  traceElections = elections.traceElections
}

/** Traces an actor's elections if tracing is on. Returns a function that stops it. */
export function watchElections(discovery: Discovery): () => void {
  return tracing === undefined || traceElections === undefined ? () => {} : traceElections(discovery)
}

/** Starts the span that covers a child's start, if tracing is on. */
export function spawnSpan(spec: ActorSpec, self: Target, restarts: number): TraceSpan | undefined {
  return tracing?.start('spawn', {
    kind: 'internal',
    attributes: {
      'greenroom.actor.name': self.name,
      'greenroom.actor.id': self.id,
      'greenroom.child.name': spec.name,
      'greenroom.child.start_method': spec.startMethod,
      'greenroom.child.restarts': restarts,
    },
  })
}

/** Ends the span when the child is ready or has failed to start. */
export async function endWithBoot(span: TraceSpan, ready: Promise<Target>): Promise<void> {
  try {
    const { id } = await ready
    span.set({ 'greenroom.child.id': id })
    span.end('succeeded')
  } catch (error) {
    span.end(outcomeOf(error), error)
  }
}

interface JoinSpanFields {
  readonly name: string
  readonly identity: { readonly peerId: string }
  readonly mesh: string
  readonly root?: string | undefined
  readonly depth: number
}

/**
 * Records the span of this actor's boot afterwards, because the SDK may be loaded during the boot.
 *
 * @param at the start time, in milliseconds since the epoch
 * @param from the parent trace
 */
export function recordJoin(
  { name, identity, mesh, root, depth }: JoinSpanFields,
  at: number,
  from: string | undefined,
  error?: unknown,
): void {
  const span = tracing?.start('join', {
    kind: 'internal',
    attributes: {
      'greenroom.actor.name': name,
      'greenroom.actor.id': identity.peerId,
      'greenroom.mesh': mesh,
      'greenroom.root.id': root ?? identity.peerId,
      'greenroom.depth': depth,
    },
    from: from ?? null,
    at,
  })
  span?.end(error === undefined ? 'succeeded' : outcomeOf(error), error)
}
