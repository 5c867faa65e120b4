/** Returns some methods of an object, bound to it. A facade made of them keeps their types and docstrings. */
export function bindMethods<Name extends string, T extends Record<Name, (...args: never[]) => unknown>>(
  object: T,
  names: readonly Name[],
): Pick<T, Name> {
  return Object.fromEntries(names.map((name) => [name, object[name].bind(object)])) as Pick<T, Name>
}
