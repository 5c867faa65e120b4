import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import type { AddressChanges } from './address-changes.ts'
import type { Discovery } from '../shell/discovery.ts'

/**
 * Loads and starts `AddressChanges` once the actor listens or connects beyond its machine. Most never do. Returns a
 * stop function.
 *
 * @param told the addresses that are currently published
 * @param isOpen whether it listens for other machines, although this one may have no address yet
 */
export function watchAddresses(
  network: Network,
  discovery: Discovery,
  told: readonly string[],
  isOpen: boolean,
  onChange: (addresses: readonly string[]) => void,
): () => void {
  let changes: AddressChanges | undefined
  let over = false
  const begin = async (): Promise<void> => {
    try {
      const loaded = await import('./address-changes.ts')
      if (!over) changes = new loaded.AddressChanges({ network, discovery, onChange }, told)
    } catch (error) {
      // Loading needs a free file descriptor.
      areaLog('discovery').warn(`a new address will not be noticed until this actor restarts: ${describeError(error)}`)
    }
  }
  let unlink: (() => void) | undefined
  if (isOpen || network.ends.leadOutside()) void begin()
  else unlink = network.ends.onceOutside(() => void begin())
  return () => {
    over = true
    unlink?.()
    changes?.close()
  }
}
