import { showBytes, showMs, showRate, showTime } from '../output/units.ts'

export type Format = (value: number | undefined) => string

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })

const orDash =
  (show: (value: number) => string): Format =>
  (value) =>
    typeof value === 'number' ? show(value) : '–'

export const count: Format = orDash((value) => whole.format(value))
export const bytes: Format = orDash((value) => showBytes(Math.round(value)))
export const duration: Format = orDash((value) => (value === 0 ? '0' : showMs(Math.max(0, value))))
export const percent: Format = orDash((share) => `${rate(share * 100)}%`)
export const rate: Format = orDash(showRate)

/** The local time to the second, with the date if it is another day. */
export function clock(at: number): string {
  return showTime(at).slice(0, -4)
}

export function plural(number: number, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? '' : 's'}`
}
