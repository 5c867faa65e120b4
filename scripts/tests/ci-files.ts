// Chooses the test files of CI. The choice depends only on the checkout and its history.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { latestChanges } from './checkout.ts'
import { Inputs } from './inputs.ts'
import { CI_TIERS, tierOf } from './tiers.ts'
import { secondsOf, type Times } from './times.ts'

/** CPU seconds for all tests of CI. */
export const CI_BUDGET_SECONDS: number = 25 * 60
/** CPU seconds that the other files get even if the required ones use up the budget. */
const MIN_SPARE_SECONDS = 3 * 60
/** How many of the latest commits bear on the choice. */
const COMMITS = 30

/** The required files, and as many others of CI's tiers as fit into the budget. */
export function ciFiles(folder: string, files: readonly string[], times: Times): string[] {
  const chosen = new Set(requiredFiles(folder, files))
  const others = files.filter((file) => !chosen.has(file) && CI_TIERS.includes(tierOf(file)))
  const required = [...chosen].reduce((sum, file) => sum + secondsOf(file, times), 0)
  let spare = Math.max(CI_BUDGET_SECONDS - required, MIN_SPARE_SECONDS)
  for (const file of mostUsefulFirst(folder, others, times)) {
    if (secondsOf(file, times) > spare) continue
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

/** Sorts by weight for each second of CPU. Files that no recent change affects come last, the cheapest first. */
function mostUsefulFirst(folder: string, files: readonly string[], times: Times): string[] {
  const weights = weightsOf(folder, files)
  const cost = (file: string): number => Math.max(1, secondsOf(file, times))
  const use = (file: string): number => (weights.get(file) ?? 0) / cost(file)
  return files.toSorted((a, b) => use(b) - use(a) || cost(a) - cost(b))
}

/**
 * Each changed path has a weight that falls with the change's age. The files that it can affect share that weight, so a
 * changed test gets much, and a change to the core adds a little to all.
 */
function weightsOf(folder: string, files: readonly string[]): Map<string, number> {
  const changes = latestChanges(folder, COMMITS)
  const inputs = new Inputs(folder, changes.flat())
  const weights = new Map<string, number>()
  for (const [age, paths] of changes.entries()) {
    const weight = 1 / (age + 1) / paths.length
    for (const path of paths) {
      const affected = inputs.affectedBy([path], files)
      for (const file of affected) weights.set(file, (weights.get(file) ?? 0) + weight / affected.length)
    }
  }
  return weights
}
