/** A size in the unit that leaves three digits before the point at most. */
export function showBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let [value, at] = [bytes, 0]
  for (; value >= 1_000 && at < units.length - 1; at++) value /= 1_024
  return `${at === 0 ? value : value.toFixed(value < 10 ? 1 : 0)} ${units[at]}`
}
