// Chooses the test files of CI. The choice depends only on the checkout.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CI_TIERS, tierOf } from './tiers.ts'
import { secondsOf, type Times } from './times.ts'

/** CPU seconds for all tests of CI. */
export const CI_BUDGET_SECONDS: number = 25 * 60
/** CPU seconds that the other files get even if the required ones use up the budget. */
const MIN_SPARE_SECONDS = 3 * 60

/** The required files, and as many others of CI's tiers as fit into the budget, the cheapest first. */
export function ciFiles(folder: string, files: readonly string[], times: Times): string[] {
  const chosen = new Set(requiredFiles(folder, files))
  const others = files.filter((file) => !chosen.has(file) && CI_TIERS.includes(tierOf(file)))
  const required = [...chosen].reduce((sum, file) => sum + secondsOf(file, times), 0)
  let spare = Math.max(CI_BUDGET_SECONDS - required, MIN_SPARE_SECONDS)
  for (const file of others.toSorted((a, b) => secondsOf(a, times) - secondsOf(b, times))) {
    if (secondsOf(file, times) > spare) break
    spare -= secondsOf(file, times)
    chosen.add(file)
  }
  return files.filter((file) => chosen.has(file))
}

/** The test files that CONTRIBUTING.md's table of guarantees links to. */
export function guaranteeFiles(folder: string): string[] {
  const table = /^\| guarantee \|.*(\r?\n\|.*)+/m.exec(readFileSync(join(folder, 'CONTRIBUTING.md'), 'utf8'))
  if (table === null) throw new Error('CONTRIBUTING.md has no table of guarantees, from which CI takes its tests.')
  return table[0].match(/(?<=\]\()[^)]+\.test\.ts/g) ?? []
}

function requiredFiles(folder: string, files: readonly string[]): string[] {
  const guarantees = guaranteeFiles(folder)
  const hasSecurityRow = (file: string): boolean => /^ *\/\/ Security: /m.test(readFileSync(join(folder, file), 'utf8'))
  return files.filter((file) => tierOf(file) === 'quick' || guarantees.includes(file) || hasSecurityRow(file))
}
