import { statfs } from 'node:fs/promises'
import { totalmem } from 'node:os'
import type { CalculatedMetricOptions, MetricOptions, Metrics } from '@libp2p/interface'
import { memoryUsage } from '../node/system/memory-usage.ts'
import { labelsOf, sample } from './prometheus-text.ts'

/** libp2p's own metrics in Prometheus format. */
export interface Libp2pMetrics {
  /** The `metrics` option of the libp2p node. */
  readonly component: () => Metrics
  read(): Promise<string>
}

/** One number, or for a group a number for each value of its label. `true` stands for 1. */
type Values = number | Readonly<Record<string, unknown>>
type Options = MetricOptions & Partial<CalculatedMetricOptions<Values>>

/** Metrics of one libp2p node. The names, labels and types are those of `@libp2p/prometheus-metrics`. */
export function libp2pMetrics(): Libp2pMetrics {
  const families = new Map<string, Family>()
  const registering =
    (kind: Kind, isGroup: boolean) =>
    (name: string, options: Options = {}): Family => {
      // Each listener of a transport registers the same names.
      return families.getOrInsertComputed(name, () => new Family(name, kind, isGroup, options))
    }
  // No part of libp2p that greenroom uses has a histogram or a summary.
  const unreported = () => ({ observe() {}, reset() {}, timer: () => () => {} })
  const metrics: Metrics = {
    registerMetric: registering('gauge', false),
    registerMetricGroup: registering('gauge', true),
    registerCounter: registering('counter', false),
    registerCounterGroup: registering('counter', true),
    registerHistogram: unreported,
    registerHistogramGroup: unreported,
    registerSummary: unreported,
    registerSummaryGroup: unreported,
    // The fast path would bypass these byte counts. `greenroom_io_total` counts the bytes of calls.
    trackMultiaddrConnection() {},
    trackProtocolStream() {},
    traceFunction: <F>(_: string, traced: F) => traced,
    createTrace() {},
  }
  metrics.registerMetricGroup('nodejs_memory_usage_bytes', {
    label: 'memory',
    calculate: memoryUsage,
  })
  metrics.registerMetric('nodejs_memory_total_bytes').update(totalmem())
  metrics.registerMetricGroup('nodejs_fs_usage_bytes', { label: 'filesystem', calculate: diskUsage })
  return {
    component: () => metrics,
    async read() {
      const texts = await Promise.all([...families.values()].map(async (family) => await family.read()))
      // Abstract socket names begin with a NUL byte, which does not belong in text.
      return texts.join('').replaceAll('\0', '@')
    },
  }
}

/** Of the working directory. Despite its name, `used` is the percentage that is available. */
async function diskUsage(): Promise<Record<string, number>> {
  const { bsize, blocks, bfree, bavail } = await statfs(process.cwd())
  return { total: bsize * blocks, free: bsize * bfree, available: bsize * bavail, used: (bavail / blocks) * 100 }
}

type Kind = 'gauge' | 'counter'

/** A gauge or a counter. A group has one label; otherwise the only key is the empty string. */
class Family {
  readonly #name: string
  readonly #kind: Kind
  readonly #label: string | undefined
  readonly #options: Options
  readonly #values = new Map<string, number>()

  constructor(name: string, kind: Kind, isGroup: boolean, options: Options) {
    this.#name = identifier(name)
    this.#kind = kind
    this.#label = isGroup ? identifier(options.label ?? name) : undefined
    this.#options = options
    this.reset()
  }

  update(values: Values): void {
    this.#change(values, (_, value) => value)
  }

  increment(values: Values = 1): void {
    this.#change(values, (before, value) => before + value)
  }

  decrement(values: Values = 1): void {
    this.#change(values, (before, value) => before - value)
  }

  reset(): void {
    this.#values.clear()
    if (this.#label === undefined) this.update(0)
  }

  /** Returns a function that sets the value to the seconds that have passed. */
  timer(key = ''): () => void {
    const start = performance.now()
    return () => this.update({ [key]: (performance.now() - start) / 1_000 })
  }

  async read(): Promise<string> {
    const { calculate, help = this.#name } = this.#options
    if (calculate !== undefined) this[this.#kind === 'gauge' ? 'update' : 'increment'](await calculate())
    const samples = [...this.#values].map(([key, value]) =>
      sample(this.#name, this.#label === undefined ? [] : labelsOf({ [this.#label]: key }), value),
    )
    return `# HELP ${this.#name} ${help}\n# TYPE ${this.#name} ${this.#kind}\n${samples.join('')}`
  }

  #change(values: Values, combine: (before: number, value: number) => number): void {
    // The packet counters come this way, for each packet.
    if (typeof values === 'number') this.#values.set('', combine(this.#values.get('') ?? 0, values))
    else
      for (const [key, value] of Object.entries(values))
        this.#values.set(key, combine(this.#values.get(key) ?? 0, typeof value === 'number' ? value : 1))
  }
}

function identifier(text: string): string {
  return text.replaceAll(/[\W_]+/g, '_')
}
