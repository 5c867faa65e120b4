import { randomBytes } from 'node:crypto'
import type { CallingNetwork } from '../node/network/network.ts'
import { type Identity, openIdentity } from '../node/network/security/identity.ts'
import { CancelScope, outsideScopes } from '../node/scopes/cancel-scope.ts'
import type { Target } from './caller/target.ts'
import { type Rpc, type RpcOptions, startRpc } from './rpc.ts'
import { TREE_KEY_BYTES } from './wire/tree-auth.ts'

/** A libp2p node that makes calls, but is no actor and has no record in the mesh. */
export interface Client extends AsyncDisposable {
  readonly network: CallingNetwork
  readonly rpc: Rpc
  /** Cancelled when the client closes. */
  readonly scope: CancelScope
  /** The client's name, id and current addresses. */
  target(): Target
  close(this: void): Promise<void>
}

export interface ClientOptions extends Pick<RpcOptions, 'stats' | 'callerClass'> {
  /** Default: a new key. */
  readonly identity?: Identity
  /** Whether the client accepts calls. Default: false. */
  readonly serves?: boolean
}

/** Opens a client, which outlives the current scope. A cancel interrupts neither opening nor closing. */
export async function openClient(
  name: string,
  startNetwork: (identity: Identity) => Promise<CallingNetwork>,
  { identity, serves = false, ...options }: ClientOptions = {},
): Promise<Client> {
  return await outsideScopes(async () => {
    const network = await startNetwork(identity ?? (await openIdentity()))
    const self = { name, id: network.peerId }
    const scope = new CancelScope()
    const rpc = await startRpc({
      ...options,
      network,
      self,
      scope,
      serves,
      isClient: true,
      namespaces: [],
      onCancelActor: () => {},
      // A random key, because a client belongs to no tree.
      treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)),
      stacks: 'none',
    }).catch(async (error: unknown) => {
      await network.stop()
      throw error
    })
    const close = async (): Promise<void> => {
      scope.cancel('the client has closed')
      await outsideScopes(async () => {
        await rpc.close(0)
        await network.stop()
      })
    }
    const target = (): Target => ({ ...self, addresses: network.addresses() })
    return { network, rpc, scope, target, close, [Symbol.asyncDispose]: close }
  })
}
