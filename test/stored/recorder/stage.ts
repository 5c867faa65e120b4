// The machine that a release sees while it is recorded.
import { spawnSync } from 'node:child_process'

export const BUILD = '/srv/greenroom'
export const COMMAND = `${BUILD}/cli/index.ts`
/** It has copies of fixtures/ and of this folder, which import the release. */
export const APP = '/srv/app'
export const HOME = '/srv/ada'

/** Runs a file, which must succeed or end by `signal`. Returns its stdout. */
export function runNode(args: readonly string[], signal?: 'SIGKILL' | 'SIGTERM'): string {
  const ended = spawnSync(process.execPath, args, { cwd: APP, encoding: 'utf8', maxBuffer: Infinity })
  const isExpected = signal === undefined ? ended.status === 0 : ended.signal === signal || ended.status === 143
  if (!isExpected) throw new Error(`${args.join(' ')} has ended with ${ended.signal ?? ended.status}:\n${ended.stderr}`)
  return ended.stdout
}
