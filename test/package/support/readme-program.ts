import { readFileSync } from 'node:fs'

export const README_OUTPUT = `Alright... Action!
Hi my name is donny
Hi my name is gretchen
CUTTTT CUUTT CUT!!! Donny!! You're supposed to say...
`

/** The README's first program, as a reader would copy it. */
export function readmeProgram(): string {
  return /^```ts\n([^]*?)^```/m.exec(readFileSync(new URL('../../../README.md', import.meta.url), 'utf8'))![1]!
}
