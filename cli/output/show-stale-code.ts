import type { StaleCodeVitals } from '../../index.ts'
import { showRef, visible } from './text.ts'

/** Says how a hosting root's code differs from an owner's. */
export function showStaleCode({ owner, module, files, leftOut, needsRestart }: StaleCodeVitals): string {
  const names = visible(files.join(', ')) + (leftOut > 0 ? ` and ${leftOut} more` : '')
  return needsRestart
    ? `actors of ${showRef(owner)} still run ${visible(module)} from before the update of ${names}`
    : `the code differs from that of ${showRef(owner)} in ${names}`
}
