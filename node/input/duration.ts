import parse from 'parse-duration'

/** One amount of a duration, such as `1.5 hours`, with what may lead to the next. */
const AMOUNT = /(\d+(?:\.\d+)?|\.\d+)\s*(\p{L}*)[\s,]*(?:and\s+)?/guy
const ISO_DURATION = /^P((?:[\d.]+[WD])*)(?:T(.+))?$/i
export const DURATIONS = 'such as 500ms, 90s, 1.5h, 1h30m or 7d'

/** Makes the error for a text with two meanings. */
type Ambiguous = (...what: Parameters<typeof describeAmbiguity>) => Error

/**
 * A duration in whole milliseconds, or undefined. The library skips what it does not understand and guesses missing units,
 * so the form is checked here.
 */
export function parseDuration(given: string, ambiguous: Ambiguous): number | undefined {
  const text = given.replace(ISO_DURATION, (_, days: string, time = '') => (days + String(time)).toLowerCase())
  if (/^0+$/.test(text)) return 0
  if (/^\d+:[0-5]\d$/.test(text)) throw ambiguous(text, 'hours and minutes, or minutes and seconds', '1h30m')
  if (/\d,\d/.test(text)) throw ambiguous(text, 'a fraction or thousands', '1.5h or 1500ms')
  if (!/^\d+:[0-5]\d:[0-5]\d$/.test(text) && !hasAmounts(text, ambiguous)) return undefined
  const ms = Math.round(parse(text) ?? Number.NaN)
  return Number.isSafeInteger(ms) ? ms : undefined
}

function hasAmounts(text: string, ambiguous: Ambiguous): boolean {
  const amounts = [...text.matchAll(AMOUNT)]
  if (text === '' || amounts.map(([amount]) => amount).join('') !== text) return false
  if (amounts.some(([, , unit]) => parse(`1${unit}`) === null)) return false
  for (const [, count, unit] of amounts) {
    if (unit === '') throw ambiguous(count!, 'any unit', `${count}s or ${count}m`)
    if (unit === 'M' && amounts.length === 1) throw ambiguous(text, 'minutes or months', `${count}min or ${count}mo`)
  }
  return true
}

export function describeAmbiguity(text: string, meanings: string, example: string): string {
  return `${text} is ambiguous, because it could mean ${meanings}: write it like ${example}`
}
