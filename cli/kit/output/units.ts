// The dashboard's page uses this file too, so it imports nothing of Node.
export { showBytes } from '../../../node/actor/show-bytes.ts'

/** A figure that is unknown is shown as a dash. */
type Figure = number | null | undefined

const TIME_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const

/** A duration in its two largest units, such as `3 h 12 min`, or with a digit after the point below a minute. */
export function showMs(ms: Figure): string {
  if (typeof ms !== 'number' || !Number.isFinite(ms)) return '-'
  if (ms < 1) return `${Math.round(ms * 1_000)} µs`
  if (ms < 1_000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`
  const at = TIME_UNITS.findIndex(([, unit]) => ms >= unit)
  const [name, unit] = TIME_UNITS[at]!
  const [nextName, nextUnit] = TIME_UNITS[at + 1]!
  return `${Math.floor(ms / unit)} ${name} ${Math.floor((ms % unit) / nextUnit)} ${nextName}`
}

export function showUs(us: Figure): string {
  return typeof us === 'number' ? showMs(us / 1_000) : '-'
}

/** A rate in at most five characters. */
export function showRate(perSecond: Figure): string {
  if (typeof perSecond !== 'number') return '-'
  if (perSecond > 0 && perSecond < 9.95) return perSecond.toFixed(1)
  if (perSecond < 99_999.5) return String(Math.round(perSecond))
  return perSecond < 9_999_500 ? `${Math.round(perSecond / 1_000)}k` : `${Math.round(perSecond / 1_000_000)}M`
}

export function showShare(share: Figure): string {
  return typeof share === 'number' ? `${Math.round(share * 100)}%` : '-'
}

/** A count with its noun: `1 actor`, `2 actors`. */
export function showCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Local time of day with milliseconds; with the date when it is another day. */
export function showTime(at: number, now = Date.now()): string {
  const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0')
  const date = new Date(at)
  const time = `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}.${pad(date.getMilliseconds(), 3)}`
  if (new Date(now).toDateString() === date.toDateString()) return time
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${time}`
}
