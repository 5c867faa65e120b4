// A copy of the OpenTelemetry API ignores providers that an older copy has registered. So we use our own copy of 1.3,
// the first with metrics. Its alias keeps it apart from the version that the program's SDK needs.
import { metrics, trace } from 'opentelemetry-api-1.3'

/** Whether our copy of the API accepts a provider that the program has registered. */
export function accepts(provider: unknown): boolean {
  return provider === trace.getTracerProvider() || provider === metrics.getMeterProvider()
}
