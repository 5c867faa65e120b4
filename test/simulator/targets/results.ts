import { Bench } from './bench.ts'
import type { Measured } from './bench.ts'
import { targets } from './measures.ts'

/** One measurement of the table. */
export interface Result extends Measured {
  readonly id: string
  readonly roots: number
}

/** Measures every row at every size, or some of them; tells of each as it is done. */
export async function measureTargets(
  ids: readonly string[] | undefined,
  sizes: readonly number[] | 'usual' | 'long',
  tell: (result: Result) => void,
): Promise<Result[]> {
  const results: Result[] = []
  const benches = new Map<number, Bench>()
  for (const { id, sizes: usual, longSizes, measure } of targets) {
    if (ids !== undefined && !ids.includes(id)) continue
    for (const roots of sizes === 'usual' ? usual : sizes === 'long' ? (longSizes ?? []) : sizes) {
      const bench = benches.get(roots) ?? new Bench(roots)
      benches.set(roots, bench)
      const result = { id, roots, ...(await measure(bench)) }
      results.push(result)
      tell(result)
    }
  }
  return results
}

/** All results beside their targets, as a table in Markdown. */
export function tableOf(results: readonly Result[]): string {
  const lines = ['| what | others | target | measured |', '| --- | --- | --- | --- |']
  for (const { id, what, anchor, target } of targets) {
    const measured = results
      .filter((result) => result.id === id)
      .map((result) => `${result.roots.toLocaleString('en')}: ${cellOf(result)}`)
    lines.push(`| ${what} | ${anchor} | ${target} | ${measured.join('<br>') || 'not measured'} |`)
  }
  return lines.join('\n')
}

/** The rows and mesh sizes that the user's guide shows. */
const SUMMARY_ROWS = ['change', 'crash', 'hang', 'succession', 'heal', 'storm', 'idle']
const SUMMARY_SIZES = [10, 100, 1_000, 10_000]

/** The main results as a table in Markdown, with a column for each size. */
export function summaryOf(results: readonly Result[]): string {
  const head = ['roots', ...SUMMARY_SIZES.map((roots) => roots.toLocaleString('en'))]
  const rows = SUMMARY_ROWS.map((id) => [
    targets.find((target) => target.id === id)!.what,
    ...SUMMARY_SIZES.map((roots) => {
      const found = results.find((result) => result.id === id && result.roots === roots)
      return found === undefined ? 'not measured' : cellOf(found)
    }),
  ])
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function cellOf({ text, met }: Result): string {
  return met ? text : `${text} **not met**`
}
