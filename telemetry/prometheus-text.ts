import { bucketsOf, LATENCIES, LATENCY_BOUNDS, METRICS, type Metric } from './metrics.ts'
import type { ActorReading } from './reading.ts'

const SILENT = {
  name: 'greenroom.scrape.silent',
  unit: '{actor}',
  description: 'Actors of the tree that did not answer in time, or exceeded the limit of one scrape',
  kind: 'gauge',
} as const

/**
 * Formats readings in Prometheus's text format 0.0.4.
 *
 * @param silent the number of actors that did not answer
 */
export function prometheusText(readings: readonly ActorReading[], silent: number): string {
  const actors = readings.map((reading) => ({
    reading,
    actor: labelsOf({ actor: reading.name, actor_id: reading.id.slice(-8) }),
  }))
  const plain = METRICS.map((metric) =>
    family(metric, (name) =>
      actors.flatMap(({ reading, actor }) =>
        metric.read(reading).map(([value, labels = {}]) => sample(name, [...actor, ...labelsOf(labels)], value)),
      ),
    ),
  )
  const histograms = LATENCIES.map((latency) =>
    family({ ...latency, unit: 's', kind: 'histogram' }, (name) =>
      actors.flatMap(({ reading, actor }) => histogram(name, actor, bucketsOf(latency.of(reading)))),
    ),
  )
  return [...plain, ...histograms, family(SILENT, (name) => [sample(name, [], silent)])].join('')
}

/** One metric with its header. A metric without samples is left out. */
function family(
  { name, unit, description, kind }: Omit<Metric, 'kind' | 'read'> & { readonly kind: Metric['kind'] | 'histogram' },
  samplesOf: (name: string) => string[],
): string {
  const flat = `${name.replaceAll('.', '_')}${kind === 'counter' ? '_total' : ''}`
  const samples = samplesOf(flat)
  if (samples.length === 0) return ''
  return `# HELP ${flat} ${description}${inUnit(unit)}\n# TYPE ${flat} ${kind}\n${samples.join('')}`
}

function histogram(name: string, labels: string[], { counts, sum, count }: ReturnType<typeof bucketsOf>): string[] {
  let below = 0
  const buckets = counts.map((inBucket, i) => {
    below += inBucket
    return sample(`${name}_bucket`, [...labels, `le="${LATENCY_BOUNDS[i] ?? '+Inf'}"`], below)
  })
  return [sample(`${name}_count`, labels, count), sample(`${name}_sum`, labels, sum), ...buckets]
}

/** Values and labels come from other actors. Coercing them prevents injection into the text. */
export function sample(name: string, labels: readonly string[], value: unknown): string {
  const number = String(Number(value))
    .replace(/^Infinity/, '+Inf')
    .replace('Infinity', 'Inf')
  return `${name}${labels.length === 0 ? '' : `{${labels.join(',')}}`} ${number}\n`
}

export function labelsOf(labels: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(labels).map(([name, value]) => {
    const escaped = String(value).replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n')
    return `${name}="${escaped}"`
  })
}

/** Units go in the description, because OpenMetrics requires a declared unit to be part of the metric's name. */
function inUnit(unit: string): string {
  return unit === 's' ? ', in seconds' : unit === 'By' ? ', in bytes' : ''
}
