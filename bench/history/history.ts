// Measures what history costs: two roots take turns, one with it and one without. Also times a query of a full store.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MAX_LOG_BYTES } from '../../nursery/history/store/seal-spool.ts'
import { SEGMENT_BYTES, type SegmentLog } from '../../nursery/history/store/segment-log.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import { median } from '../timing/statistics.ts'
import { fillStore, queryMemory, timeQuery } from './full-store.ts'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'
/** Short turns, so that a change of the machine's load hits both roots alike. */
const TURNS = isBrief ? 1 : 6

setFlagsFromString('--expose-gc')
const state = await mkdtemp(join(tmpdir(), 'greenroom-bench-'))
process.env['XDG_STATE_HOME'] = state
const roots = ['on', 'off'].map((setting) => fork(new URL('history-root.ts', import.meta.url), [setting]))
const exits = roots.map((root) => once(root, 'exit'))
let log: SegmentLog | undefined
let mb: number | undefined
try {
  await Promise.all(roots.map((root) => once(root, 'message')))
  await serve(
    measure,
    Promise.race(exits).then(() => Promise.reject(new Error('a root has ended'))),
  )
} finally {
  for (const root of roots) if (root.connected) root.disconnect()
  await Promise.all(exits)
  await rm(state, { recursive: true })
}

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'history') throw new Error('this pair measures only the history')
  if (command.what !== 'query') return await compare(command.what === 'spawn' ? 'spawn' : command.windowMs / 3)
  log ??= await fillStore(isBrief ? SEGMENT_BYTES : MAX_LOG_BYTES)
  mb ??= await queryMemory(runInNewContext('gc') as () => void)
  return { ...(await timeQuery(log)), mb }
}

async function compare(request: 'spawn' | number): Promise<Reading> {
  const ratios: number[] = []
  for (let turn = 0; turn < TURNS; turn++) {
    const rates = new Map<ChildProcess | undefined, number>()
    for (const root of turn % 2 === 0 ? roots : roots.toReversed()) {
      root.send(request)
      rates.set(root, Number((await once(root, 'message'))[0]))
    }
    ratios.push(rates.get(roots[0])! / rates.get(roots[1])!)
  }
  return { over: median(ratios) }
}
