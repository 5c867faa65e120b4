import type { Kind } from '../../kind/kind.ts'
import { encodeValue } from './journal.ts'
import { placementOf } from './placement.ts'

/** Throws now what a start with these arguments would throw later, when its caller could no longer be told. */
export function checkStart(kind: Kind, args: readonly unknown[]): void {
  placementOf(kind, args)
  encodeValue({ type: 'args', args }, `the arguments of ${kind.name}`)
  kind.workflow!.fields?.({ args: [...args], shown: undefined })
}
