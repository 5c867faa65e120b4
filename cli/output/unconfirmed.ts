import type { Output } from './output.ts'

/** Says which roots have not confirmed a change, and whether any has. */
export function noteUnconfirmed(output: Output, told: number, untold: readonly string[]): void {
  if (told === 0) output.note('no root has confirmed this: so far it is only stored on this machine')
  if (untold.length > 0) output.note(`not confirmed yet by ${untold.join(', ')}`)
}
