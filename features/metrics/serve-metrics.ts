import type { EndpointAddress } from '../../telemetry/endpoint.ts'
import { readTreeOf } from './tree-readings.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import type { Teardown } from '../../nursery/runtime/teardown.ts'

/**
 * Serves the metrics of a root and its tree for Prometheus. Scrapes wait until the root has joined.
 *
 * @throws GreenroomError `METRICS_ADDRESS` when the address cannot be bound
 */
export async function metrics(address: EndpointAddress, teardown: Teardown): Promise<FeatureHooks> {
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
  const endpoint = await serveText(address, async () => {
    const runtime = await up.promise
    const { readings, silent } = await readTreeOf(runtime)
    const bounded = functions.apply(readings, (id) => runtime.discovery.state.registry.get(id) !== undefined)
    return `${prometheusText(bounded, silent)}${await libp2p.read()}`
  })

  teardown.add(() => endpoint.close())
  return {
    network: { metrics: libp2p.component },
    actor: { metricsUrl: endpoint.url },
    afterJoin(runtime) {
      up.resolve(runtime)
      runtime.atEnd(() => endpoint.close())
    },
  }
}
