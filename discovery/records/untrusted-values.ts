/** A short preview of an untrusted value, for error messages. */
export function show(value: unknown): string {
  if (typeof value === 'string') return `'${value.slice(0, 64)}'`
  return typeof value === 'number' ? String(value) : typeof value
}

/** Whether a value is a non-negative safe integer. */
export function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}
