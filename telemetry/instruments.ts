import { type BatchObservableResult, type Meter, metrics, type Observable } from 'opentelemetry-api-1.3'
import { describeError } from '../node/errors/errors.ts'
import { areaLog } from '../node/actor/log.ts'
import { bucketsOf, LATENCIES, LATENCY_BOUNDS, METRICS, type MetricLabels } from './metrics.ts'
import type { ActorReading } from './reading.ts'

/**
 * Registers an actor's metrics with the process's SDK. They cost nothing between collections.
 *
 * The API has no observable histogram, so latencies are cumulative counters with an `le` label, as in Prometheus.
 *
 * @returns a function that unregisters them
 */
export function observeActor(
  read: () => Promise<ActorReading>,
  meter: Meter = metrics.getMeter('greenroom'),
): () => void {
  const plain = METRICS.map((metric) => ({
    metric,
    instrument: instrumentOf(meter, metric),
    last: new Map<string, MetricLabels | undefined>(),
  }))
  const latencies = LATENCIES.map(({ name, description, of }) => ({
    of,
    bucket: meter.createObservableCounter(`${name}.bucket`, { unit: '{call}', description }),
    sum: meter.createObservableCounter(`${name}.sum`, { unit: 's', description }),
  }))
  const log = areaLog('telemetry')
  const callback = async (result: BatchObservableResult): Promise<void> => {
    let reading: ActorReading
    try {
      reading = await read()
    } catch (error) {
      log.debug(`could not collect metrics: ${describeError(error)}`)
      return
    }
    const actor = { 'greenroom.actor.name': reading.name, 'greenroom.actor.id': reading.id }
    for (const one of plain) {
      const series = one.metric.read(reading)
      for (const [value, labels] of series) result.observe(one.instrument, value, { ...actor, ...labels })
      if (one.metric.isSparse !== true) continue
      const present = new Map(series.map(([, labels]) => [JSON.stringify(labels), labels]))
      // The SDK keeps exporting the last value of a series that has gone.
      for (const [id, labels] of one.last) {
        if (present.has(id)) continue
        if (one.metric.isUnknown?.(reading, labels) === true) present.set(id, labels)
        else result.observe(one.instrument, 0, { ...actor, ...labels })
      }
      one.last = present
    }
    for (const { of, bucket, sum } of latencies) {
      const { counts, sum: seconds } = bucketsOf(of(reading))
      let below = 0
      for (const [i, count] of counts.entries()) {
        below += count
        result.observe(bucket, below, { ...actor, le: String(LATENCY_BOUNDS[i] ?? '+Inf') })
      }
      result.observe(sum, seconds, actor)
    }
  }
  const observed: Observable[] = [
    ...plain.map(({ instrument }) => instrument),
    ...latencies.flatMap(({ bucket, sum }) => [bucket, sum]),
  ]
  meter.addBatchObservableCallback(callback, observed)
  return () => meter.removeBatchObservableCallback(callback, observed)
}

function instrumentOf(meter: Meter, { name, unit, description, kind }: (typeof METRICS)[number]): Observable {
  const options = { unit, description }
  return kind === 'counter' ? meter.createObservableCounter(name, options) : meter.createObservableGauge(name, options)
}
