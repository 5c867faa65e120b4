// times.tsv has the CPU seconds of each test file. It is committed, because CI starts without a journal.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Journal } from './journal.ts'
import { testFiles, tierOf } from './tiers.ts'

const PATH = join(import.meta.dirname, 'times.tsv')
/** For a file that has no time yet. */
const DEFAULT_SECONDS = { quick: 1, other: 15 }

export type Times = ReadonlyMap<string, number>

export function readTimes(path: string = PATH): Times {
  const rows = readFileSync(path, 'utf8').matchAll(/^([\d.]+)\t(.+)$/gm)
  return new Map(rows.map(([, seconds, file]) => [file!, Number(seconds)]))
}

export function secondsOf(file: string, times: Times): number {
  return times.get(file) ?? DEFAULT_SECONDS[tierOf(file) === 'quick' ? 'quick' : 'other']
}

/** Stores the times of these files, and drops all others. A file that was not measured keeps its time. */
export function refreshTimes(files: readonly string[], measured: Times, path: string = PATH): void {
  const times = new Map([...readTimes(path), ...measured])
  const rows = files.filter((file) => times.has(file)).map((file) => `${times.get(file)!.toFixed(1)}\t${file}\n`)
  writeFileSync(path, rows.join(''))
}

function printSums(times: Times): void {
  for (const [tier, files] of Map.groupBy(testFiles(), tierOf)) {
    const known = files.flatMap((file) => times.get(file) ?? [])
    const minutes = known.reduce((sum, seconds) => sum + seconds, 0) / 60
    console.log(`${tier}: ${minutes.toFixed(1)} CPU minutes in ${known.length} of ${files.length} files`)
  }
}

if (import.meta.main) {
  refreshTimes(testFiles(), new Journal().cpuSeconds())
  printSums(readTimes())
}
