import type { VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import UPlot from 'uplot'
import type { Reading } from '../../routes/messages.ts'
import { bytes, clock, type Format } from '../format.ts'
import { Card, useWidth } from './basics.tsx'

const HEIGHT = 150
const MIN_SECONDS = 10
/** A pause of this many times the usual one, and of over ten seconds, breaks the line. */
const GAP_FACTOR = 8
/** A canvas cannot use the theme's variables, so these colours suit both themes. */
const COLOURS = { green: '#17b07a', blue: '#5b8def', red: '#ec5f67', amber: '#dd9a22', violet: '#9b7bea' }
const AXIS: UPlot.Axis = {
  stroke: '#7f8b88',
  font: '11px Inter, system-ui, sans-serif',
  ticks: { show: false },
  grid: { stroke: '#7f8b8826', width: 1 },
}
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, exponent) => 2 ** exponent)

export interface PlotKind {
  readonly title: string
  readonly show: Format
  readonly series: readonly (readonly [
    label: string,
    field: Exclude<keyof Reading, 'machine' | 'isThread' | 'patterns'>,
    colour: keyof typeof COLOURS,
  ])[]
}

/** Readings over time. The legend shows the latest values, or those under the pointer. */
export function Plot({ kind, samples }: { kind: PlotKind; samples: readonly Reading[] }): VNode {
  const [box, width] = useWidth()
  const plot = useRef<UPlot>(null)
  const [pointed, setPointed] = useState<number | null>(null)
  const points = withGaps(samples)
  useLayoutEffect(() => {
    const made = new UPlot(optionsFor(kind, setPointed), undefined, box.current!)
    plot.current = made
    return () => made.destroy()
  }, [])
  useLayoutEffect(() => plot.current!.setSize({ width, height: HEIGHT }), [width])
  useLayoutEffect(() => {
    const lines = kind.series.map(([, field]) => points.map((point) => point[field] ?? null))
    plot.current!.setData([points.map(({ at }) => at! / 1_000), ...lines])
  }, [samples])
  const shown = points.at(pointed ?? -1)
  return (
    <Card title={kind.title} aside={pointed !== null && shown && <small>{clock(shown.at!)}</small>}>
      <dl class="legend">
        {kind.series.map(([label, field, colour]) => (
          <div>
            <dt>
              <i class="dot" style={{ background: COLOURS[colour] }} />
              {label}
            </dt>
            <dd>{kind.show(shown?.[field])}</dd>
          </div>
        ))}
      </dl>
      <div class="plot" ref={box} />
    </Card>
  )
}

/** Nothing is read while the page is hidden, and a line across that time would be made up. */
function withGaps(samples: readonly Reading[]): Partial<Reading>[] {
  const pauses = samples.map(({ at }, i) => at - (samples[i - 1]?.at ?? at))
  const longest = Math.max(10_000, GAP_FACTOR * (pauses.toSorted((a, b) => a - b)[pauses.length >> 1] ?? 0))
  return samples.flatMap((sample, i) => (pauses[i]! > longest ? [{ at: sample.at - 1 }, sample] : [sample]))
}

function optionsFor({ series, show }: PlotKind, onPoint: (index: number | null) => void): UPlot.Options {
  return {
    width: 0,
    height: HEIGHT,
    padding: [10, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: 'actor' } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times?.[times.length - 1] ?? Date.now() / 1_000
          return [Math.min(times?.[0] ?? last, last - MIN_SECONDS), last]
        },
      },
      y: { range: (_plot, _least, most) => [0, most * 1.15 || 1] },
    },
    axes: [
      {
        ...AXIS,
        size: 30,
        space: 75,
        grid: { show: false },
        values: (_plot, ticks) => ticks.map((at) => clock(at * 1_000)),
      },
      {
        ...AXIS,
        size: 62,
        space: 26,
        ...(show === bytes && { incrs: POWERS_OF_TWO }),
        values: (_plot, ticks) => ticks.map(show),
      },
    ],
    series: [
      {},
      ...series.map(([, , name]) => ({
        stroke: COLOURS[name],
        fill: `${COLOURS[name]}18`,
        width: 1.75,
        points: { size: 3 },
      })),
    ],
  }
}
