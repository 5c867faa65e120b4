// Prints this build's speed on SQLite over that of the last release:
// node bench/builds/compare-sqlite.ts [LOAD…]
import { randomUUID } from 'node:crypto'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Load } from '../entity/build-loads.ts'
import { compareBuilds } from '../timing/compare-builds.ts'
import type { EntityLoad } from './entity-loads.ts'

const COMPARISONS = [
  ['entity-loads.ts', ['entities64', 'entities1'] satisfies EntityLoad[]],
  ['../entity/build-loads.ts', ['turn', 'many', 'children', 'jobs', 'oneKey', 'manyKeys'] satisfies Load[]],
] as const

const known: string[] = COMPARISONS.flatMap(([, loads]) => loads)
const asked = process.argv.length > 2 ? process.argv.slice(2) : known
if (!asked.every((load) => known.includes(load))) throw new Error(`the loads are ${known.join(', ')}`)

await using folder = await mkdtempDisposable(join(tmpdir(), 'greenroom-bench-'))
const newStore = async (): Promise<string[]> => [`sqlite:${join(folder.path, `${randomUUID()}.db`)}`]
for (const [program, loads] of COMPARISONS) {
  const chosen = loads.filter((load) => asked.includes(load))
  if (chosen.length === 0) continue
  const ratios = await compareBuilds(new URL(program, import.meta.url), chosen, newStore)
  for (const [load, ratio] of Object.entries(ratios)) console.log(`${load.padEnd(12)}${ratio.toFixed(3)}`)
}
