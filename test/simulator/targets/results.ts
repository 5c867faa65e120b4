import { Bench } from './bench.ts'
import type { Measured } from './bench.ts'
import { SIZES, targets } from './measures.ts'

/** One measurement of the table. */
export interface Result extends Measured {
  readonly id: string
  readonly roots: number
}

/** Measures these rows at these sizes, by default all of the table, and reports each result as it is done. */
export function measureTargets(
  ids: readonly string[] | undefined,
  sizes: readonly number[] | undefined,
  onResult: (result: Result) => void,
): Result[] {
  const results: Result[] = []
  const benches = new Map<number, Bench>()
  for (const { id, sizes: usual, measure } of targets) {
    if (ids !== undefined && !ids.includes(id)) continue
    for (const roots of sizes ?? usual) {
      const bench = benches.get(roots) ?? new Bench(roots)
      benches.set(roots, bench)
      const result = { id, roots, ...measure(bench) }
      results.push(result)
      onResult(result)
    }
  }
  return results
}

/** The Markdown table of docs/internals/discovery.md, with a column for each size. */
export function tableOf(results: readonly Result[]): string {
  const head = ['what', 'others', 'target', ...SIZES.map((roots) => `${roots.toLocaleString('en')} roots`)]
  const rows = targets.map(({ id, what, anchor, target }) => {
    const measured = SIZES.map((roots) => results.find((result) => result.id === id && result.roots === roots))
    return [what, anchor, target, ...measured.map(cellOf)]
  })
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function cellOf(result: Result | undefined): string {
  if (result === undefined) return 'not measured'
  return result.met ? result.text : `${result.text} **not met**`
}
