import { expect, test } from 'vitest'
import { RealWork } from '../../testing/workflows/real-work.ts'

test.each(['_destroyed', '_idleTimeout', '_repeat'])("RealWork fails if Node's timers lack the field %s", (field) => {
  using work = new RealWork(
    () => true,
    () => {},
  )
  const timer = setTimeout(() => {}, 500)
  expect([work.hasTimerUnder(500), work.hasTimerUnder(501)]).toEqual([false, true])
  clearTimeout(timer)
  Reflect.deleteProperty(timer, field)
  expect(() => work.hasTimerUnder(501)).toThrow(field)
})
