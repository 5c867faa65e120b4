/** Writes to stderr, which the root keeps for `logs NAME`. The actor's own log ends with the actor. */
export function printWarning(text: string): void {
  process.stderr.write(`greenroom: ${text}\n`)
}
