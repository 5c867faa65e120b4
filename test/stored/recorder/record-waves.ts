import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import type { Part } from '../../durable/workflow/fixtures/programs.ts'
import { randomPart, WITH_RACES } from '../../durable/workflow/random-programs.ts'
import { seeded, wholeBetween } from '../../simulator/rng.ts'
import { isSince } from '../fixtures/era.ts'
import { dumpSqlite } from './dump.ts'
import { APP, runNode } from './stage.ts'

type Plan = [key: string, part: Part, hangsAt: number]

export function recordWaves(release: string, folder: string): void {
  if (!isSince(release, '0.6.0')) return
  // These two seeds have rare cases of a shield beside a race by hand: in an interrupted group, and without a step.
  const rare = [4_711, 282_167].flatMap((seed) => draw(seed, 220)).filter(([, part]) => hasRaceByHandAndShield(part))
  writeFileSync(join(APP, 'plans.json'), JSON.stringify([...draw(1, 100), ...rare]))
  runNode(['recorder/leave-waves.ts', 'sqlite:waves.db', 'plans.json', 'traces.json'], { signal: 'SIGKILL' })
  writeFileSync(join(folder, 'waves.sql.gz'), gzipSync(dumpSqlite(join(APP, 'waves.db'))))
  writeFileSync(join(folder, 'waves-traces.json.gz'), gzipSync(readFileSync(join(APP, 'traces.json'))))
}

/** Every second program is interrupted. */
function draw(seed: number, length: number): Plan[] {
  const random = seeded(seed)
  return Array.from({ length }, (_, at) => [
    `${seed}/${at}`,
    randomPart(random, WITH_RACES, 3),
    at % 2 === 0 ? 0 : wholeBetween(random, 1, 8),
  ])
}

function hasRaceByHandAndShield(part: Part): boolean {
  const text = JSON.stringify(part)
  return text.includes('"first"') && /"shield"|"finally"/.test(text)
}
