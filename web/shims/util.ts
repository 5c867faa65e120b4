// The parts of node:util that the codec and the option readers need.

type Check = (value: unknown) => boolean

/** Compares tags, because `instanceof` fails for values from another frame. */
function tagged(...names: string[]): Check {
  const tags = new Set(names.map((name) => `[object ${name}]`))
  return (value) => typeof value === 'object' && tags.has(Object.prototype.toString.call(value))
}

const never: Check = () => false

export const types = {
  isAnyArrayBuffer: tagged('ArrayBuffer', 'SharedArrayBuffer'),
  isArrayBuffer: tagged('ArrayBuffer'),
  isBigIntObject: tagged('BigInt'),
  isBooleanObject: tagged('Boolean'),
  isBoxedPrimitive: tagged('BigInt', 'Boolean', 'Number', 'String', 'Symbol'),
  isCryptoKey: tagged('CryptoKey'),
  isDataView: tagged('DataView'),
  isDate: tagged('Date'),
  isExternal: never,
  isFloat16Array: tagged('Float16Array'),
  isGeneratorObject: tagged('Generator', 'AsyncGenerator'),
  isKeyObject: never,
  isMap: tagged('Map'),
  isModuleNamespaceObject: tagged('Module'),
  isNumberObject: tagged('Number'),
  isPromise: tagged('Promise'),
  // A page cannot detect a proxy, so reactive objects and arrays are sent as the data that they show.
  isProxy: never,
  isRegExp: tagged('RegExp'),
  isSet: tagged('Set'),
  isSharedArrayBuffer: tagged('SharedArrayBuffer'),
  isStringObject: tagged('String'),
  isUint8Array: tagged('Uint8Array'),
  isWeakMap: tagged('WeakMap'),
  isWeakSet: tagged('WeakSet'),
}

/** The codec only compares an array with its copy, to find extra properties. */
export function isDeepStrictEqual(array: readonly unknown[], copy: readonly unknown[]): boolean {
  return Object.keys(array).length === copy.length
}

/** Names a refused value in an error message. */
export function inspect(value: unknown): string {
  if (typeof value === 'string') return `'${value}'`
  return Object(value) === value ? Object.prototype.toString.call(value) : String(value)
}

/** Stands for `Error.isError`. */
export const isError = tagged('Error')
