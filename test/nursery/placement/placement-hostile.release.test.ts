import { expect, test } from 'vitest'
import { findActors } from '../../../index.ts'
import { ACCEPTED, BEAT, BEAT_BACK, SPAWN, TOLD } from '../../../nursery/placement/spawn-protocol.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { number, open, order, useRawOwner } from './support/raw-owner.ts'

useRuntimeDir()
expectNothingLeft()
useRawOwner()

test('a host stops the actor of an owner that answers no heartbeats on an open stream', async () => {
  const { frames, stream } = await open()
  const lostAfterMs = deadline(2_000)
  const beats = (): unknown[][] => frames.filter((frame) => frame[0] === BEAT)
  stream.send([SPAWN, number(), { ...order, lostAfterMs }])
  // The host counts from the spawn, so the owner answers for as long as the boot takes.
  await eventually('it is up', () => {
    const beat = beats().at(-1)
    if (beat !== undefined) stream.send([BEAT_BACK, beat[1]])
    return frames.some((frame) => frame[0] === TOLD)
  })
  const answered = beats().length
  const pid = frames.find((frame) => frame[0] === ACCEPTED)?.[1] as number
  expect(isAlive(pid)).toBe(true)
  await eventually('it is told', () =>
    frames.some(
      (frame) => frame[0] === TOLD && JSON.stringify(frame[2]).includes(`did not answer for ${lostAfterMs} ms`),
    ),
  )
  await eventually('it is gone', () => !isAlive(pid))
  expect(beats().length - answered).toBeGreaterThan(2)
  await eventually('its name too', () => findActors('walter').length === 0)
  stream.close()
})
