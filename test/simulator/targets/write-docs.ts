import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { drawPlot } from './plot.ts'
import type { Series } from './plot.ts'
import { summaryOf, tableOf } from './results.ts'
import type { Result } from './results.ts'

const docs = new URL('../../../docs/', import.meta.url)
const begin = '<!-- targets: written by npm run simulate -- --targets --write -->'
const end = '<!-- end of targets -->'

/** The latest result for each row and size. */
const measured = new URL('plots/measured.json', docs)

/**
 * Puts the full table into the simulator's README, and its summary and the plots into the docs. What was not measured
 * this time stays as it was measured last.
 */
export function writeDocs(newer: readonly Result[]): void {
  const results = withNewer(readMeasured(), newer)
  writeFileSync(measured, `${JSON.stringify(results, null, 2)}\n`)
  writeTable(new URL('../README.md', import.meta.url), tableOf(results))
  writeTable(new URL('internals/discovery.md', docs), summaryOf(results))
  mkdirSync(new URL('plots/', docs), { recursive: true })
  for (const [name, svg] of plotsOf(results)) writeFileSync(new URL(`plots/${name}.svg`, docs), svg)
}

function writeTable(page: URL, table: string): void {
  const [before, rest] = readFileSync(page, 'utf8').split(begin)
  const after = rest?.split(end)[1]
  if (before === undefined || after === undefined) {
    throw new Error(`${page.pathname} has no place for the table: it needs the lines ${begin} and ${end}`)
  }
  writeFileSync(page, `${before}${begin}\n${table}\n${end}${after}`)
}

/** The results that the docs show. */
export function readMeasured(): Result[] {
  return JSON.parse(readFileSync(measured, 'utf8')) as Result[]
}

/** All results, the newer ones in the place of older ones of the same row and size; smaller sizes first. */
export function withNewer(older: readonly Result[], newer: readonly Result[]): Result[] {
  const keyOf = ({ id, roots }: Result): string => `${id} ${roots}`
  const results = new Map([...older, ...newer].map((result) => [keyOf(result), result]))
  return [...results.values()].toSorted((a, b) => a.id.localeCompare(b.id, 'en') || a.roots - b.roots)
}

/** The plots, by file name. */
export function plotsOf(results: readonly Result[]): Map<string, string> {
  const line = (id: string, name: string, of: 'p50' | 'p99', unit: number): Series => ({
    name,
    points: results
      .filter((result) => result.id === id)
      .map(({ roots, ...result }) => ({ x: roots, y: result[of] / unit })),
    dashed: of === 'p99',
  })
  const plots = {
    detection: {
      title: 'Time until every root detects a failure',
      yLabel: 'seconds',
      series: [
        line('crash', 'crash, p50', 'p50', 1_000),
        line('crash', 'crash, p99', 'p99', 1_000),
        line('hang', 'hang, p50', 'p50', 1_000),
        line('hang', 'hang, p99', 'p99', 1_000),
      ],
    },
    spread: {
      title: 'Time until a change reaches 99.99 % of the roots',
      yLabel: 'seconds',
      series: [line('change', 'p50', 'p50', 1_000), line('change', 'p99', 'p99', 1_000)],
    },
    joining: {
      title: 'Time to converge when all roots join at once',
      yLabel: 'seconds',
      series: [line('storm', 'join storm', 'p50', 1_000)],
    },
    healing: {
      title: 'Time to converge after a partition heals',
      yLabel: 'seconds',
      series: [line('heal', 'halves', 'p50', 1_000)],
    },
    succession: {
      title: 'Time until every root follows a new arbiter',
      yLabel: 'seconds',
      series: [
        line('succession', 'after a crash, p99', 'p99', 1_000),
        line('hung-arbiter', 'after a hang, p99', 'p99', 1_000),
      ],
    },
    traffic: {
      title: 'Traffic sent by an idle root',
      yLabel: 'KB/s',
      series: [line('idle', 'mean', 'p50', 1_000), line('idle', 'busiest root', 'p99', 1_000)],
    },
  }
  const drawn = new Map<string, string>()
  for (const [name, plot] of Object.entries(plots)) {
    const series = plot.series.filter(({ points }) => points.length > 0)
    if (series.length > 0) drawn.set(name, drawPlot({ ...plot, xLabel: 'roots', series }))
  }
  return drawn
}
