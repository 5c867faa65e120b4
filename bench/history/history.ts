// Measures what history costs, and times a query of a full store.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MAX_LOG_BYTES } from '../../features/history/store/seal-spool.ts'
import { SEGMENT_BYTES, type SegmentLog } from '../../features/history/store/segment-log.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import { compareRoots } from './compare-roots.ts'
import { fillStore, queryMemory, timeQuery } from './full-store.ts'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'
/** Turns to warm up, and turns that count. These span a second, so that they include a round of sealing. */
const TURNS = { calls: [8, 36], spawn: [1, 4] } as const

setFlagsFromString('--expose-gc')
const state = await mkdtemp(join(tmpdir(), 'greenroom-bench-'))
process.env['XDG_STATE_HOME'] = state
let log: SegmentLog | undefined
let mb: number | undefined
try {
  await serve(measure, new Promise(() => {}))
} finally {
  await rm(state, { recursive: true })
}

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'history') throw new Error('this pair measures only the history')
  if (command.what !== 'query') {
    const [warmUp, turns] = isBrief ? [1, 1] : TURNS[command.what]
    return { over: await compareRoots(command.what, warmUp, turns) }
  }
  log ??= await fillStore(isBrief ? SEGMENT_BYTES : MAX_LOG_BYTES)
  mb ??= await queryMemory(runInNewContext('gc') as () => void)
  return { ...(await timeQuery(log)), mb }
}
