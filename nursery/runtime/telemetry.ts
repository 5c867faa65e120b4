import type { Discovery } from '../../discovery/shell/discovery.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { setTracing, type TraceSpan, tracing } from '../../node/scopes/tracing.ts'
import { outcomeOf } from '../../rpc/tracing/call-span.ts'
import type { ActorSpec } from '../process/actor-spec.ts'
import type { RuntimeOptions } from './runtime-options.ts'

/** Copies of the OpenTelemetry API store their providers under a global symbol: this, followed by the major version. */
const API = 'opentelemetry.js.api.'

type Signal = 'trace' | 'metrics'
type Registration = Readonly<Partial<Record<Signal | 'version', unknown>>>

const warned = new Set<string>()

/** Whether the program has registered a provider that we can use. Warns once of any other. Loads no API without one. */
async function hasProvider(signal: Signal): Promise<boolean> {
  const registered = Object.getOwnPropertySymbols(globalThis)
    .filter(({ description }) => description?.startsWith(API) === true)
    .map((key) => Reflect.get(globalThis, key) as Registration | undefined)
    .filter((api) => api?.[signal] !== undefined)
  if (registered.length === 0) return false
  const { accepts } = await import('../../telemetry/api.ts')
  if (registered.some((api) => accepts(api?.[signal]))) return true
  const warning =
    `greenroom reports no ${signal === 'trace' ? 'spans' : 'metrics'}, because the SDK was registered with ` +
    `@opentelemetry/api ${String(registered[0]?.version)}: install a stable 1.x version of it, 1.3 or later`
  if (!warned.has(warning)) areaLog('telemetry').warn(warning)
  warned.add(warning)
  return false
}

let traceElections: ((discovery: Discovery) => () => void) | undefined

/** Whether the program has registered a metrics SDK. */
export async function hasMeters(): Promise<boolean> {
  return await hasProvider('metrics')
}

/** Turns tracing on if the program has registered a tracing SDK, and off otherwise. */
export async function findTracing(): Promise<void> {
  if (!(await hasProvider('trace'))) return setTracing(undefined)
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

/**
 * Records the span of this actor's boot afterwards, because the SDK may be loaded during the boot.
 *
 * @param at the start time, in milliseconds since the epoch
 * @param from the parent trace
 */
export function recordJoin(
  { name, identity, mesh, root, depth }: RuntimeOptions,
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
