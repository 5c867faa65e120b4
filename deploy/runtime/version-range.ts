// Reads the ranges of `engines`. A test compares this with npm's `semver`, which would be one more package to install.

const COMPARATOR = /^(\^|~>?|[<>]?=?)v?((?:\d+|[x*])(?:\.(?:\d+|[x*])){0,2})(?:[-+][\w.+-]+)?$/i

/** Whether a version such as `24.2.0` is in a range such as `^22.12 || >=24`. Tags of pre-releases are ignored. */
export function isInRange(version: string, range: string): boolean {
  const value = valueOf(numbersOf(version.replace(/[-+].*/, '')))
  return range.split('||').some((alternative) => {
    const comparators = alternative.replace(/(?<!\S)(\S+)\s+-\s+(\S+)/, '>=$1 <=$2').replaceAll(/(?<=[<>=~^])\s+/g, '')
    return (comparators.match(/\S+/g) ?? []).every((comparator) => meets(value, comparator))
  })
}

/** No version meets a comparator that is malformed. */
function meets(value: number, comparator: string): boolean {
  const [, operator, version] = COMPARATOR.exec(comparator) ?? []
  if (version === undefined) return false
  const numbers = numbersOf(version)
  const lowest = valueOf(numbers)
  const fixed = (count: number): boolean => value >= lowest && value < valueAfter(numbers.slice(0, count))
  switch (operator) {
    case '>=':
      return value >= lowest
    case '<':
      return value < lowest
    case '>':
      return value >= valueAfter(numbers)
    case '<=':
      return value < valueAfter(numbers)
    case '~':
    case '~>':
      return fixed(2)
    case '^':
      return fixed(numbers.findIndex((number) => number > 0) + 1 || numbers.length)
    default:
      return fixed(numbers.length)
  }
}

/** Those before the first wildcard. */
function numbersOf(version: string): number[] {
  return (
    version
      .replace(/[x*].*/i, '')
      .match(/\d+/g)
      ?.map(Number) ?? []
  )
}

function valueOf([major = 0, minor = 0, patch = 0]: readonly number[]): number {
  return major * 1e12 + minor * 1e6 + patch
}

/** The lowest version above all that begin with these numbers. */
function valueAfter(numbers: readonly number[]): number {
  return numbers.length === 0 ? Infinity : valueOf(numbers.with(-1, numbers.at(-1)! + 1))
}
