import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { execute } from '../../support/installed.ts'
import { sceneLimit } from './on-node.ts'

/** The packages of an OpenTelemetry SDK, with the version of the API that it needs. */
export function sdkPackages(major: 2 | 3): string[] {
  const [api, sdk] = major === 2 ? ['1.9.1', '2.12.2'] : ['1.10.0', '3.1.2']
  const parts = ['context-async-hooks', 'sdk-metrics', 'sdk-trace']
  return [`@opentelemetry/api@${api}`, ...parts.map((part) => `@opentelemetry/${part}@${sdk}`)]
}

/** @param sdkFolder where the SDK is installed */
const program = (sdkFolder: string): string => `import { createRequire } from 'node:module'
import { expose, openNursery, run } from 'greenroom'

const require = createRequire(${JSON.stringify(join(sdkFolder, 'package.json'))})
const { context, metrics, trace } = require('@opentelemetry/api')
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
const { MeterProvider, MetricReader } = require('@opentelemetry/sdk-metrics')
const { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace')

const exporter = new InMemorySpanExporter()
const reader = new MetricReader()
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))

export const price = () => trace.getTracer('shop').startSpan('inner').end()
export async function recorded() {
  const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics
  const calls = scope?.metrics.find(({ descriptor }) => descriptor.name === 'greenroom.server.calls')
  return {
    spans: exporter.getFinishedSpans().map((span) => [span.spanContext().spanId, span.name, span.parentSpanContext?.spanId]),
    calls: calls?.dataPoints.find(({ attributes }) => attributes.function === 'shop#price')?.value,
  }
}
const shop = expose(import.meta, { price, recorded }, 'shop')

if (import.meta.main)
  await run(() =>
    openNursery(async (nursery) => {
      const portal = await nursery.startActor('shop', { modules: [shop] })
      await trace.getTracer('app').startActiveSpan('outer', (span) => portal.run(price).finally(() => span.end()))
      const { spans, calls } = await portal.run(recorded)
      spans.push(...(await recorded()).spans)
      const path = []
      for (let span = spans.find(([, name]) => name === 'inner'); span; span = spans.find(([id]) => id === span[2]))
        path.unshift(span[1])
      console.log(JSON.stringify({ path, calls }))
      await portal.cancelActor()
    }),
  )
`

/** Runs a program in the project. Its own spans must nest with those of a call to a child, and the call be counted. */
export async function expectTelemetry(project: string, sdkFolder = project): Promise<void> {
  await writeFile(join(project, 'traced.js'), program(sdkFolder))
  expect(JSON.parse(await execute(process.execPath, ['traced.js'], project, sceneLimit))).toEqual({
    path: ['outer', 'shop#price', 'shop#price', 'inner'],
    calls: 1,
  })
}
