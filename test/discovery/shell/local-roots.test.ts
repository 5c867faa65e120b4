import { spawnSync } from 'node:child_process'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { LocalRoots } from '../../../discovery/shell/local-roots.ts'
import { record } from '../support/core-harness.ts'

const { pid: exitedPid } = spawnSync(process.execPath, ['--version'])

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** Whether the exit of a root that was declared dead is confirmed, if root `local` ran here under this pid. */
function isConfirmed(pid: number, peerId: string, inc: number): boolean {
  const roots = new LocalRoots(() => true)
  roots.update([{ peerId: 'local', name: 'local', addrs: [], pid, startedAt: null }])
  let confirmed = false
  roots.confirmExit(record(peerId, { inc }), () => {
    confirmed = true
  })
  vi.runAllTimers()
  return confirmed
}

test('the exit of a local root is confirmed only if its process is gone', () => {
  expect(isConfirmed(exitedPid, 'local', Date.now() - 1)).toBe(true)
  expect(isConfirmed(process.pid, 'local', Date.now() - 1)).toBe(false)
})

test('an exit is not confirmed for a root of another machine, or for a later incarnation', () => {
  expect(isConfirmed(exitedPid, 'remote', Date.now() - 1)).toBe(false)
  expect(isConfirmed(exitedPid, 'local', Date.now() + 1)).toBe(false)
})
