import { lookup } from 'node:dns/promises'
import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { failAfter } from '../../node/scopes/timeouts.ts'
import type { ActorVitals } from '../../nursery/events/actor-vitals.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { VITALS } from '../../nursery/events/builtins.ts'
import { readVitalsOf } from '../../nursery/inspect/read-vitals.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type FeatureHooks, featuresOf } from '../../nursery/runtime/feature.ts'
import { Handover } from '../../nursery/runtime/handover.ts'
import { whyNotReady } from '../../nursery/runtime/readiness.ts'
import type { Teardown } from '../../nursery/runtime/teardown.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { EndpointAddress } from '../../telemetry/endpoint.ts'

/** Actors that one root's metrics include, the oldest first. The rest count as silent. @limit Internal */
const MAX_SCRAPED_ACTORS = 256
/** Timeout per actor and per scrape. @limit Internal, with SCRAPE_MS */
const SCRAPE_ACTOR_MS = 1_000
const SCRAPE_MS = 5_000
/** Maximum concurrent requests. */
const ASKED_AT_ONCE = 16

/**
 * Serves the metrics of a root and its tree for Prometheus, and its probes. Scrapes wait until the root has joined.
 *
 * @throws GreenroomError `METRICS_ADDRESS` when the address cannot be bound
 */
export async function metrics(
  address: EndpointAddress,
  teardown: Teardown,
  scope?: CancelScope,
): Promise<FeatureHooks> {
  // Static imports would pull these packages into the bundle that every child loads.
  const [{ serveText }, { libp2pMetrics }, { prometheusText }, { FunctionBudget }] = await Promise.all([
    import('../../telemetry/endpoint.ts'),
    import('../../telemetry/libp2p-metrics.ts'),
    import('../../telemetry/prometheus-text.ts'),
    import('../../telemetry/function-budget.ts'),
  ])
  const up = Promise.withResolvers<ActorRuntime>()
  const libp2p = libp2pMetrics()
  const functions = new FunctionBudget()
  // `serveText` reports an unknown host.
  const { address: ip } = await lookup(address.host).catch(() => ({ address: address.host }))
  const handover = address.port === 0 ? undefined : await Handover.take(`${ip}:${address.port}`, teardown, { scope })
  const readMetrics = async (): Promise<string> => {
    const runtime = await up.promise
    const { readings, silent } = await readTreeOf(runtime)
    const bounded = functions.apply(readings, (id) => runtime.discovery.state.registry.get(id) !== undefined)
    return `${prometheusText(bounded, silent)}${await libp2p.read()}`
  }
  let joined: ActorRuntime | undefined
  const endpoint = await serveText(address, readMetrics, async () => await probeReadiness(joined))
  teardown.add(() => endpoint.close())
  return {
    network: { metrics: libp2p.component },
    actor: { metricsUrl: endpoint.url },
    afterJoin(runtime) {
      joined = runtime
      up.resolve(runtime)
      runtime.atEnd(() => endpoint.close())
      handover?.offer(runtime, () => endpoint.close())
    },
  }
}

/** Returns why the root is not ready; undefined if it is. */
async function probeReadiness(runtime: ActorRuntime | undefined): Promise<string | undefined> {
  if (runtime === undefined) return 'it has not joined yet'
  let why = whyNotReady(runtime)
  for (const feature of featuresOf(runtime)) why ??= await runtime.scope.run(() => feature.whyNotServing?.(runtime))
  return why
}

/** The vitals of a root and its descendants. */
interface TreeReadings {
  readonly readings: readonly ActorVitals[]
  /** Number of actors that timed out or exceeded the limit. */
  readonly silent: number
}

/** Reads the vitals of every actor in a root's tree, for a metrics scrape. */
async function readTreeOf(runtime: ActorRuntime): Promise<TreeReadings> {
  const { scope, self, discovery } = runtime
  const below: ActorRecord[] = []
  let silent = 0
  for (const record of discovery.state.registry.actors()) {
    if (record.root !== self.id || record.peerId === self.id) continue
    if (below.length < MAX_SCRAPED_ACTORS) below.push(record)
    else silent += 1
  }
  const readings = [await readVitalsOf(runtime, 0)]
  const until = performance.now() + SCRAPE_MS
  const askActor = async (record: ActorRecord): Promise<void> => {
    const ms = Math.min(SCRAPE_ACTOR_MS, until - performance.now())
    try {
      if (ms <= 0) throw new Error('no time is left')
      const portal = runtime.rpc.portal(targetOf(record))
      readings.push(await failAfter(ms, async () => await ask(portal, VITALS, 0)))
    } catch {
      silent += 1
    }
  }
  await scope.run(async () => await mapConcurrently(below, ASKED_AT_ONCE, askActor))
  return { readings, silent }
}
