import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { toMs } from '../../node/scopes/times.ts'
import { type ProcessWatcher, watchProcesses as watchAll } from '../../testing/process-watcher.ts'
import { deadline } from './headroom.ts'

/** Whether a process is running. A zombie is not. */
export function isAlive(pid: number): boolean {
  const state = stateOf(pid)
  return state !== '' && !state.startsWith('Z')
}

function stateOf(pid: number): string {
  if (process.platform !== 'linux')
    return spawnSync('ps', ['-o', 'state=', '-p', String(pid)], { encoding: 'utf8' }).stdout.trim()
  try {
    // The name is in parentheses and may itself contain any character.
    return /^.*\) (\S)/s.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1] ?? ''
  } catch {
    return ''
  }
}

/** Remembers which descendants this process has now. Bounds are milliseconds on an idle machine, default 3,000. */
export function watchProcesses(): ProcessWatcher {
  const watcher = watchAll()
  return {
    list: () => watcher.list(),
    expectNoneLeft: async (ms = 3_000) => await watcher.expectNoneLeft(deadline(toMs(ms, 'expectNoneLeft'))),
  }
}
