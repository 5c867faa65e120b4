// Prints this build's speed over that of the last release, for a topic's bursts: node bench/builds/compare-topics.ts [LOAD…]
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { printComparison } from '../timing/compare-builds.ts'
import type { TopicLoad } from './topic-loads.ts'

const LOADS: readonly TopicLoad[] = ['records', 'buffers']

const chosen = process.argv.length > 2 ? process.argv.slice(2) : LOADS
const folder = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
const newFolder = async (): Promise<string[]> => [mkdtempSync(join(folder, 'mesh-'))]
try {
  await printComparison(new URL('topic-loads.ts', import.meta.url), chosen, newFolder)
} finally {
  // The last subscribers may still be leaving.
  rmSync(folder, { recursive: true, maxRetries: 5 })
}
