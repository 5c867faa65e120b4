/**
 * Sets an own property under a key that a peer or user has chosen. An assignment to an inherited key would call a setter,
 * such as that of `__proto__`, or fail if the program has frozen the prototype.
 */
export function setOwn(object: object, key: string, value: unknown): void {
  if (key in object) Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true })
  else (object as Record<string, unknown>)[key] = value
}
