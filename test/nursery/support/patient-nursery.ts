import { type Nursery, type NurseryOptions, openNursery } from '../../../index.ts'
import { deadline } from '../../support/headroom.ts'

/**
 * `openNursery` for tests whose subject is not the grace period. On a loaded machine the default of one second can
 * expire while a child cleans up, and the child is then killed.
 */
export async function openPatientNursery<T>(
  body: (nursery: Nursery) => T | Promise<T>,
  options: NurseryOptions = {},
): Promise<T> {
  return await openNursery(body, { graceMs: deadline(10_000), ...options })
}
