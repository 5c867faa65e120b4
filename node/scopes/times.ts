// Reads the times that users pass. Temporal values are known by their tags, so that those of a polyfill count too, and
// so that these types compile without TypeScript's `esnext.temporal` library.
import { InvalidArgument } from '../errors/errors.ts'

export type Duration = { readonly [Symbol.toStringTag]: 'Temporal.Duration' }
export type Instant = { readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.ZonedDateTime' }

/**
 * A length of time: a number of milliseconds, or a `Temporal.Duration`, which is rounded up to whole milliseconds. A day
 * counts as 24 hours. A duration with weeks, months or years is refused with `InvalidArgument`.
 *
 * @example
 * ```ts
 * await sleep(Temporal.Duration.from({ seconds: 2 }))
 * ```
 */
export type Milliseconds = number | Duration

/** A `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. It is rounded down to whole milliseconds. */
export type PointInTime = Date | Instant

/** Turns a Duration into milliseconds, and returns any other value as it is. @throws InvalidArgument naming `what` */
export function toMs<T>(given: T | Duration, what: string): T | number {
  if (tagOf(given) !== 'Temporal.Duration') return given as T | number
  const duration = given as Temporal.Duration
  if (duration.years === 0 && duration.months === 0 && duration.weeks === 0)
    return Math.ceil(duration.total('milliseconds'))
  throw new InvalidArgument(
    `${what} cannot count the weeks, months or years of ${duration.toString()}, whose length depends on the calendar: ` +
      'give days or hours, or count from a ZonedDateTime, as in now.until(now.add(duration))',
  )
}

/** Turns an Instant or a ZonedDateTime into a `Date`, and returns any other value as it is. */
export function toDate(given: unknown): unknown {
  const tag = tagOf(given)
  const isExact = tag === 'Temporal.Instant' || tag === 'Temporal.ZonedDateTime'
  return isExact ? new Date((given as Temporal.Instant).epochMilliseconds) : given
}

function tagOf(value: unknown): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, Symbol.toStringTag) : undefined
}
