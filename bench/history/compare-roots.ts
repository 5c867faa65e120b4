import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { findBootFile } from '../../nursery/process/child-entry.ts'
import type { Turn } from './history-root.ts'

/**
 * Returns the CPU time of a new tree without history, over that of one with it, for the same work.
 *
 * Both work at once on one CPU, so that they meet the same machine. Two equal trees that take turns on any CPU differ by
 * up to 20%, depending on where the scheduler puts their processes.
 */
export async function compareRoots(turn: Turn, warmUpTurns: number, turns: number): Promise<number> {
  const cpu = /^Cpus_allowed_list:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))![1]!
  const boot = await findBootFile()
  const node = [process.execPath, ...(boot === undefined ? [] : ['--import', join(dirname(boot), 'bundled.mjs')])]
  const roots = ['on', 'off'].map((setting) =>
    spawn('taskset', ['-c', cpu, ...node, join(import.meta.dirname, 'history-root.ts'), setting], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    }),
  )
  const ended = new AbortController()
  const exits = roots.map((root) => once(root, 'exit').finally(() => ended.abort()))
  const answers = async (): Promise<number[]> =>
    await Promise.all(roots.map(async (root) => Number((await once(root, 'message', { signal: ended.signal }))[0])))
  const work = async (count: number): Promise<number[]> => {
    for (const root of count % 2 === 0 ? roots : roots.toReversed()) root.send(turn)
    const cpuMs = await answers()
    return count > 1 ? await work(count - 1) : cpuMs
  }
  try {
    await answers()
    const before = await work(warmUpTurns)
    const [on, off] = (await work(turns)).map((ms, index) => ms - before[index]!)
    return off! / on!
  } finally {
    for (const root of roots) if (root.connected) root.disconnect()
    await Promise.all(exits)
  }
}
