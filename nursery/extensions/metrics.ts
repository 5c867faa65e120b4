import type { EndpointAddress } from '../../telemetry/endpoint.ts'
import { readTreeOf } from '../observe/tree-readings.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import type { Extension } from '../runtime/extension.ts'
import type { Teardown } from '../runtime/teardown.ts'

/**
 * Serves the metrics of a root and its tree for Prometheus. Scrapes wait until the root has joined.
 *
 * @throws GreenroomError `METRICS_ADDRESS` when the address cannot be bound
 */
export async function metrics(address: EndpointAddress, rollback: Teardown): Promise<Extension> {
  // Static imports would pull these packages into the bundle that every child loads.
  const [{ serveText }, { libp2pMetrics }, { prometheusText }] = await Promise.all([
    import('../../telemetry/endpoint.ts'),
    import('../../telemetry/libp2p-metrics.ts'),
    import('../../telemetry/prometheus-text.ts'),
  ])
  const up = Promise.withResolvers<ActorRuntime>()
  const libp2p = libp2pMetrics()
  const endpoint = await serveText(address, async () => {
    const { readings, silent } = await readTreeOf(await up.promise)
    return `${prometheusText(readings, silent)}\n${await libp2p.read()}`
  })

  rollback.add(() => endpoint.close())
  return {
    network: { metrics: libp2p.component },
    actor: { metricsUrl: endpoint.url },
    afterJoin(runtime) {
      up.resolve(runtime)
      runtime.atEnd(() => endpoint.close())
    },
  }
}
