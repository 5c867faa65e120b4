import { randomBytes } from 'node:crypto'
import { joinRequestHandler } from '../../discovery/admission/join-requests.ts'
import { openMesh } from '../../discovery/admission/mesh-files.ts'
import { openVoteFile } from '../../discovery/shell/vote-file.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import { openExtensions } from '../features.ts'
import { findSeeds } from '../../features/joining/find-seeds.ts'
import { serveBuiltins } from '../../nursery/inspect/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { privateMesh, type RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import { startRuntime } from '../runtime/start-runtime.ts'
import { Teardown } from '../../nursery/runtime/teardown.ts'
import type { RootConfig } from './root-config.ts'

/**
 * Starts this process as a root: opens its mesh and extensions, and boots the actor.
 *
 * @param ownsProcess whether the process exists only for this actor
 */
export async function startRoot(config: RootConfig, ownsProcess = false): Promise<ActorRuntime> {
  // Runs only if the start fails. A running actor closes these itself.
  const rollback = new Teardown()
  let runtime: ActorRuntime | undefined
  try {
    const seeds = await findSeeds(config)
    const { files, ...access } = await openAccess(config, rollback)
    const extensions = await openExtensions({ config, seeds, files, secrets: access.secrets, rollback })
    const votes = config.voteFile && (await openVoteFile(config.voteFile))
    rollback.add(() => votes?.close())
    runtime = await startRuntime(
      {
        ...config.actor,
        ...access,
        profile: extensions.find(({ profile }) => profile !== undefined)?.profile ?? config.actor.profile,
        identity: await openIdentity(config.keepsIdentity ? files?.keyFor(config.actor.name) : undefined),
        network: { ...config.network, joinEndpoint: files && joinRequestHandler(files.ledger, files.invitations) },
        treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)),
        depth: 0,
        join: seeds.hints,
        ownsProcess,
        files,
        votes,
      },
      extensions,
    )
    serveBuiltins(runtime)
    // Among actors that share a process, only the scope tells which one is current.
    const scope = config.actor.sharesProcess === true ? runtime.scope : currentScope()
    for (const extension of extensions) await scope.run((joined) => extension.afterJoin?.(joined), runtime)
    return runtime
  } catch (error) {
    await runtime?.stop('the actor did not start')
    await rollback.run()
    throw error
  }
}

/** Reads the secrets and bans of a named mesh from its files, or creates a private mesh. */
async function openAccess(
  { mesh, privateMesh: shared }: RootConfig,
  rollback: Teardown,
): Promise<Pick<RuntimeOptions, 'mesh' | 'secrets' | 'banned' | 'files'>> {
  if (mesh === undefined) return shared ?? privateMesh()
  const files = await openMesh(mesh)
  const { ledger, rendezvous } = files
  rollback.add(() => rendezvous.close())
  return { mesh, files, secrets: new MeshSecrets(ledger.secrets), banned: ledger.banned.map(({ peer }) => peer) }
}
