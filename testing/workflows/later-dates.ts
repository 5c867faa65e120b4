// Lets a replay read a later time, as it does in production. All other code goes on reading the time that it would have.
import { AsyncLocalStorage } from 'node:async_hooks'

/** Half of the longest wait, so that a date which the code computes for a wait stays valid. */
const MAX_AHEAD_MS = 50 * 365 * 86_400_000

const clocks = new AsyncLocalStorage<{ readonly jumpMs: number; aheadMs: number }>()

/** Runs a function whose clock jumps ahead before each read, so that durations differ too. It needs {@link wrapClocks}. */
export function withJumpingClock<T>(jumpMs: number, body: () => T): T {
  return clocks.run({ jumpMs, aheadMs: 0 }, body)
}

/** Wraps `Date` and `Temporal.Now`, which may be a test runner's fakes. Returns a function that restores them. */
export function wrapClocks(): () => void {
  const restores = [wrapDate(), wrapTemporalNow()]
  return () => restores.forEach((restore) => restore())
}

function wrapDate(): () => void {
  const original = Date
  const now = (): number => original.now() + jump()
  globalThis.Date = new Proxy(original, {
    get: (target, key) => (key === 'now' ? now : Reflect.get(target, key)),
    construct: (target, args, subclass) => Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
  })
  // Some libraries recognise a date by its constructor.
  const { constructor } = original.prototype
  original.prototype.constructor = Date
  return () => {
    globalThis.Date = original
    original.prototype.constructor = constructor
  }
}

/** Replaces the functions themselves, because a module may have kept the object. */
function wrapTemporalNow(): () => void {
  // Node can be built without Temporal, and a test runner's sandbox may lack it.
  if (typeof Temporal === 'undefined') return () => {}
  const { Now } = Temporal
  const originals = Object.getOwnPropertyDescriptors(Now)
  const read = Now.instant.bind(Now)
  Now.instant = () => read().add({ milliseconds: Math.round(jump()) })
  Now.zonedDateTimeISO = (zone = Now.timeZoneId()) => Now.instant().toZonedDateTimeISO(zone)
  Now.plainDateTimeISO = (zone) => Now.zonedDateTimeISO(zone).toPlainDateTime()
  Now.plainDateISO = (zone) => Now.zonedDateTimeISO(zone).toPlainDate()
  Now.plainTimeISO = (zone) => Now.zonedDateTimeISO(zone).toPlainTime()
  return () => void Object.defineProperties(Now, originals)
}

function jump(): number {
  const clock = clocks.getStore()
  if (clock === undefined) return 0
  clock.aheadMs = Math.min(MAX_AHEAD_MS, clock.aheadMs + clock.jumpMs)
  return clock.aheadMs
}
