import { randomBytes } from 'node:crypto'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { type Network, startNetwork } from '../../node/network/network.ts'
import type { NetworkOptions } from '../../node/network/network-options.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { type StackPolicy, TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import { type Rpc, startRpc } from '../../rpc/rpc.ts'

/** An actor inside the test process: a libp2p host with the RPC layer on it. */
export interface InProcessActor {
  readonly name: string
  readonly id: string
  readonly target: Target
  readonly network: Network
  readonly rpc: Rpc
  /** The parent scope of incoming calls. */
  readonly scope: CancelScope
  /** The `cancelActor` requests received. */
  readonly cancels: readonly Cancelled[]
  portalTo(other: { readonly target: Target }): Portal
  /** Simulates a kill: drops the connections without notice. */
  die(): Promise<void>
}

/** Settings shared by the actors of one tree. */
export interface Tree {
  readonly treeKey: Uint8Array
  readonly stacks: StackPolicy
}

export function newTree(stacks: StackPolicy = 'tree'): Tree {
  return { treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)), stacks }
}

/** Actors in one process that share a mesh secret; disposing closes all of them. */
export interface InProcessMesh extends AsyncDisposable {
  readonly secret: Uint8Array
  readonly actors: readonly InProcessActor[]
  /** Starts one more actor, in the first tree. */
  add(name: string, options: Partial<NetworkOptions>): Promise<InProcessActor>
  /** Starts a host with the mesh secret but no RPC layer, to act as a misbehaving peer. */
  rawHost(): Promise<Network>
}

/**
 * Starts actors `a`, `b`, `c`… on loopback, connected by real libp2p.
 *
 * @param modules served by every actor
 * @param count 1 to 26; default 2
 * @param trees assigned to the actors round-robin; default one tree
 * @param hosts the options of each actor's host, assigned likewise
 */
export async function meshInProcess(
  modules: readonly ExposedModule[],
  count = 2,
  trees: readonly Tree[] = [newTree()],
  hosts: readonly Partial<NetworkOptions>[] = [{}],
): Promise<InProcessMesh> {
  const secret = new Uint8Array(randomBytes(32))
  const stops: (() => Promise<void>)[] = []
  const stop = async (): Promise<void> => {
    for (const one of stops.splice(0).reverse()) await one()
  }
  const actors: InProcessActor[] = []
  try {
    for (let i = 0; i < count; i++) {
      const actor = await startActor(
        String.fromCodePoint(97 + i),
        secret,
        modules,
        trees[i % trees.length]!,
        hosts[i % hosts.length]!,
      )
      actors.push(actor)
      stops.push(async () => await stopActor(actor))
    }
  } catch (error) {
    await stop()
    throw error
  }
  return {
    secret,
    actors,
    add: async (name, options) => {
      const actor = await startActor(name, secret, modules, trees[0]!, options)
      stops.push(async () => await stopActor(actor))
      return actor
    },
    rawHost: async () => {
      const network = await startNetwork({ identity: await openIdentity(), secret })
      stops.push(async () => await network.stop())
      return network
    },
    [Symbol.asyncDispose]: stop,
  }
}

async function startActor(
  name: string,
  secret: Uint8Array,
  modules: readonly ExposedModule[],
  tree: Tree,
  options: Partial<NetworkOptions>,
): Promise<InProcessActor> {
  const identity = await openIdentity()
  const network = await startNetwork({ ...options, identity, secret })
  const scope = new CancelScope()
  const self: Target = { name, id: identity.peerId, addresses: network.addresses() }
  const cancels: Cancelled[] = []
  const rpc = await startRpc({
    network,
    self,
    scope,
    namespaces: modules.map((module) => module.namespace),
    onCancelActor: (reason) => {
      cancels.push(reason)
      scope.cancel(reason)
    },
    ...tree,
  })
  return {
    name,
    id: self.id,
    target: self,
    network,
    rpc,
    scope,
    cancels,
    portalTo: (other) => rpc.portal(other.target),
    die: async () => await network.stop(),
  }
}

async function stopActor({ scope, rpc, network }: InProcessActor): Promise<void> {
  scope.cancel('the test is over')
  await rpc.close()
  await network.stop()
  scope.close()
}
