import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest'
import { tierOf } from '../../scripts/tests/tiers.ts'
import { watchLeftovers as watchHeld, watchResources } from '../../testing/process-watcher.ts'
import { eventually } from './eventually.ts'
import { deadline } from './headroom.ts'
import { watchProcesses } from './process-watcher.ts'
import { rootsLeft } from './runtime-dir.ts'

type Check = () => Promise<void>
type Hook = (run: () => void | Promise<void>) => void

/**
 * After each test of the file or `describe` block, asserts that it leaked no child process, timer, socket or file
 * handle, and left no root in its runtime directory. The quick tier looks for processes only after the last test.
 *
 * @param ms time allowed for clean-up on an idle machine; default 3,000
 */
export function expectNothingLeft(ms = 3_000): void {
  // A scan of the machine's processes takes as long as a quick test, and few of those start a process.
  const isQuick = tierOf(expect.getState().testPath!) === 'quick'
  if (isQuick)
    checkAround(beforeAll, afterAll, () => {
      const processes = watchProcesses()
      return async () => await processes.expectNoneLeft(ms)
    })
  checkAround(beforeEach, afterEach, () => withRoots((isQuick ? watchResources : watchHeld)(deadline(ms)), ms))
}

/**
 * Records this process's open resources. The returned function waits until no others are open.
 *
 * @throws Error naming the leaked resources
 */
export function watchLeftovers(ms = 3_000): Check {
  return withRoots(watchHeld(deadline(ms)), ms)
}

function checkAround(before: Hook, after: Hook, watch: () => Check): void {
  let check: Check | undefined
  before(() => {
    check = watch()
  })
  after(async () => await check?.())
}

function withRoots(check: Check, ms: number): Check {
  return async () => {
    await check()
    await eventually('no root is left', () => expectNone(rootsLeft()), ms)
  }
}

function expectNone(left: readonly string[]): true {
  if (left.length > 0) throw new Error(`there is ${left.join(', ')}`)
  return true
}
