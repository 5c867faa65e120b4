// The machine that a release sees while it is recorded.
import { spawnSync } from 'node:child_process'

export const BUILD = '/srv/greenroom'
export const COMMAND = `${BUILD}/cli/index.ts`
/** It has copies of fixtures/ and of this folder, which import the release. */
export const APP = '/srv/app'
export const HOME = '/srv/ada'

interface RunOptions {
  /** The signal by which the program ends itself. */
  readonly signal?: 'SIGKILL' | 'SIGTERM'
  readonly env?: Record<string, string>
}

/** Runs a file, which must succeed. Returns its stdout. */
export function runNode(args: readonly string[], { signal, env }: RunOptions = {}): string {
  const ended = spawnSync(process.execPath, args, {
    cwd: APP,
    env: { ...process.env, ...env },
    encoding: 'utf8',
    maxBuffer: Infinity,
  })
  const isExpected = signal === undefined ? ended.status === 0 : ended.signal === signal || ended.status === 143
  if (!isExpected) throw new Error(`${args.join(' ')} has ended with ${ended.signal ?? ended.status}:\n${ended.stderr}`)
  return ended.stdout
}
