import type { ComponentLogger, Metrics } from '@libp2p/interface'
import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { register, Registry } from 'prom-client'

/** libp2p's own metrics in Prometheus format. */
export interface Libp2pMetrics {
  /** The `metrics` option of the libp2p node. */
  readonly component: (components: { logger: ComponentLogger }) => Metrics
  read(): Promise<string>
}

/** The fast path bypasses this counter, so it is removed. `greenroom_io_total` counts the bytes of calls. */
const BYPASSED_METRIC = 'libp2p_data_transfer_bytes_total'

/** Metrics of one libp2p node, in a registry of their own. */
export function libp2pMetrics(): Libp2pMetrics {
  const registry = new Registry()
  return {
    component: (components) => {
      const metrics = preservingGlobalRegistry(() =>
        prometheusMetrics({ registry, collectDefaultMetrics: false })({ logger: components.logger }),
      )
      registry.removeSingleMetric(BYPASSED_METRIC)
      // These would wrap every send and stream event, only for the removed counter.
      metrics.trackMultiaddrConnection = () => {}
      metrics.trackProtocolStream = () => {}
      return metrics
    },
    // Abstract socket names begin with a NUL byte, which does not belong in text.
    read: async () => (await registry.metrics()).replaceAll('\0', '@'),
  }
}

/** Stops the adapter from clearing prom-client's global registry, which holds the program's own metrics. */
function preservingGlobalRegistry<T>(make: () => T): T {
  // An own property shadows the prototype's method.
  register.clear = () => {}
  try {
    return make()
  } finally {
    Reflect.deleteProperty(register, 'clear')
  }
}
