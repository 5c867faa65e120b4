/** Whether two names are equal up to Unicode normalisation: `é` may be one character, or `e` and a combining accent. */
export function sameName(a: string, b: string): boolean {
  return a === b || a.normalize() === b.normalize()
}

/** Splits an actor as greenroom prints it, `…JKStZXZo` or `tenor (JKStZXZo)`. Undefined for any other text. */
export function readPrinted(text: string): { readonly name: string; readonly idEnd: string } | undefined {
  const [, bare, name = '', bracketed] = /^(?:(?:…|\.{3})(\w+)|(.*)\((?:…|\.{3})?(\w+)\))$/s.exec(text.trim()) ?? []
  const idEnd = bare ?? bracketed
  return idEnd === undefined ? undefined : { name: name.trim(), idEnd }
}

/** Whether a name that stands before an id is an actor's. Events add an instance's host, as in `chat on alpha`. */
export function isPrintedName(printed: string, name: string): boolean {
  return sameName(printed, name) || printed.normalize().startsWith(`${name.normalize()} on `)
}

/** The actors whose id ends as given, in at least `minLength` characters. A name before the id must match too. */
export function filterByIdEnd<
  T extends { readonly name: string; readonly id: string; readonly parent?: string | null },
>(actors: readonly T[], given: string, minLength: number): T[] {
  const { name, idEnd } = readPrinted(given) ?? { name: '', idEnd: given }
  if (idEnd.length < minLength) return []
  const named = name === '' ? actors : actors.filter((actor) => isPrintedName(name, actor.name))
  const found = named.filter(({ id }) => id.endsWith(idEnd))
  // `logs` shows what an actor has printed beside the id of its parent.
  return found.length > 0 || name === '' ? found : named.filter(({ parent }) => parent?.endsWith(idEnd) === true)
}

/** Whether a list has a name, up to Unicode normalisation. */
export function includesName(names: readonly string[] | undefined, name: string): boolean {
  return names?.some((other) => sameName(other, name)) === true
}

/** The items with a name. An exact match wins, so that two names which differ in normalisation can each be chosen. */
export function filterByName<T>(items: readonly T[], name: string, nameOf: (item: T) => string): T[] {
  const exact = items.filter((item) => nameOf(item) === name)
  return exact.length > 0 ? exact : items.filter((item) => sameName(nameOf(item), name))
}

/** For names that must match exactly: says how `name` differs from one that looks the same, if there is one. */
export function describeLookalike(name: string, names: readonly string[]): string | undefined {
  const other = names.includes(name) ? undefined : names.find((one) => sameName(one, name))
  if (other === undefined) return undefined
  return `'${spell(name)}' and '${spell(other)}' differ only in Unicode normalisation`
}

function spell(name: string): string {
  return name.replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
