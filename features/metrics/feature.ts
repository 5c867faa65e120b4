import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { splitHostPort } from '../../node/network/read-addresses.ts'
import { readVitalsOf } from '../../nursery/inspect/read-vitals.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { hasMeters } from '../../nursery/runtime/telemetry.ts'
import type { EndpointAddress } from '../../telemetry/endpoint.ts'

export interface MetricsFeatureOptions {
  /**
   * The address that serves this tree's `/metrics` for Prometheus, and the probes `/healthz` and `/readyz`; default none.
   * `:9464` listens on loopback only, `0.0.0.0:9464` on all IPv4 interfaces, and `[::]:9464` on all interfaces. Port 0
   * picks a free port.
   */
  readonly metrics?: string
}

/** Serves a tree's metrics for Prometheus. */
export const prometheus: Feature<MetricsFeatureOptions, { readonly metrics?: EndpointAddress }> = {
  options: { metrics: option.string() },
  configure: ({ metrics }) => (metrics === undefined ? {} : { metrics: readEndpointAddress(metrics) }),
  async start({ metrics }, { options, teardown }) {
    if (metrics === undefined) return undefined
    return (await import('./serve-metrics.ts')).metrics(metrics, teardown, options.startScope)
  },
}

/** Reports each actor's vitals to the program's metrics SDK, if one is registered. */
export const meters: Feature = {
  start: (_settings, { options }) => options.isWarmUp !== true && { afterJoin: measureActor },
}

async function measureActor(runtime: ActorRuntime): Promise<void> {
  if (!(await hasMeters())) return
  const { observeActor } = await import('../../telemetry/instruments.ts')
  runtime.atEnd(observeActor(async () => await readVitalsOf(runtime, 0)))
}

/** Parses the `metrics` option. Without a host it means the loopback interface. */
export function readEndpointAddress(text: string): EndpointAddress {
  const address = typeof text === 'string' ? splitHostPort(text) : undefined
  if (address === undefined)
    throw new InvalidArgument(
      `metrics must be ':port' (loopback only) or 'host:port', such as ':9464' or '0.0.0.0:9464', got ${JSON.stringify(text)}`,
    )
  return { host: address.host || '127.0.0.1', port: address.port }
}
