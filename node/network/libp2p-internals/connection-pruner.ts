import { warnMissing } from './warn-missing.ts'

/** A private field of `libp2p`. */
interface NodeFields {
  components?: { connectionManager?: { connectionPruner?: { stop?(): void } } }
}

/** Stops the part of a started node that closes connections above `maxConnections`. No option turns it off. */
export function stopConnectionPruner(node: object): void {
  const pruner = (node as NodeFields).components?.connectionManager?.connectionPruner
  if (pruner?.stop === undefined)
    warnMissing('connectionManager.connectionPruner', 'a gateway with thousands of guests accepts more only slowly')
  else pruner.stop()
}
