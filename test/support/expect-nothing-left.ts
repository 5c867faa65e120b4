import { afterEach, beforeEach } from 'vitest'
import { watchLeftovers as watchHeld } from '../../testing/process-watcher.ts'
import { eventually } from './eventually.ts'
import { deadline } from './headroom.ts'
import { rootsLeft } from './runtime-dir.ts'

/**
 * After each test of the file or `describe` block, asserts that it leaked no child process, timer, socket or file
 * handle, and left no root in its runtime directory.
 *
 * @param ms time allowed for clean-up on an idle machine; default 3,000
 */
export function expectNothingLeft(ms = 3_000): void {
  let check: (() => Promise<void>) | undefined
  beforeEach(() => {
    check = watchLeftovers(ms)
  })
  afterEach(async () => await check?.())
}

/**
 * Records this process's open resources. The returned function waits until no others are open.
 *
 * @throws Error naming the leaked resources
 */
export function watchLeftovers(ms = 3_000): () => Promise<void> {
  const expectNoneHeld = watchHeld(deadline(ms))
  return async () => {
    await expectNoneHeld()
    await eventually('no root is left', () => expectNone(rootsLeft()), ms)
  }
}

function expectNone(left: readonly string[]): true {
  if (left.length > 0) throw new Error(`there is ${left.join(', ')}`)
  return true
}
