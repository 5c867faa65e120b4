import { areaLog } from '../../actor/log.ts'

const reported = new Set<string>()

/**
 * Warns, once per field and process, that a private field of libp2p is not what this folder expects.
 *
 * @param consequence what no longer works, such as `the flood guard is off`
 */
export function warnMissing(field: string, consequence: string): void {
  if (reported.has(field)) return
  reported.add(field)
  areaLog('node').warn(
    `${consequence}: '${field}' is missing or has changed in the installed libp2p. Update greenroom, or install the libp2p versions that its package.json names`,
  )
}
