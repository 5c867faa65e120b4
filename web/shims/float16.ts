type ViewClass = new (buffer: ArrayBuffer) => ArrayBufferView

/** Safari 17.4 has no Float16Array. A Float32Array holds the same numbers exactly. */
export const Float16Array: ViewClass = globalThis.Float16Array ?? widened

/** Called with `new`, which then gives the returned array. */
function widened(buffer: ArrayBuffer): Float32Array {
  return Float32Array.from(new Uint16Array(buffer), halfToNumber)
}

function halfToNumber(bits: number): number {
  const sign = bits & 0x8000 ? -1 : 1
  const exponent = (bits >> 10) & 0x1f
  const fraction = (bits & 0x3ff) / 0x400
  if (exponent === 0x1f) return fraction === 0 ? sign * Infinity : NaN
  return sign * (exponent === 0 ? fraction * 2 ** -14 : (1 + fraction) * 2 ** (exponent - 15))
}
