import { randomBytes } from 'node:crypto'
import { joinRequestHandler } from '../../discovery/admission/join-requests.ts'
import { type MeshFiles, openMesh, takeNewSecret } from '../../discovery/admission/mesh-files.ts'
import { readKeptSeeds } from '../../discovery/seeds/address-book.ts'
import { readHasMet } from '../../discovery/seeds/kept-values.ts'
import { seedsAtStart } from '../../discovery/seeds/describe-seeds.ts'
import type { ElectionOptions } from '../../discovery/shell/discovery.ts'
import { openSeatFile } from '../../discovery/shell/seat-file.ts'
import { openVoteFile } from '../../discovery/shell/vote-file.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import { findSeeds, type MeshSeeds } from '../../features/joining/find-seeds.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Handover } from '../../nursery/runtime/handover.ts'
import { privateMesh, type RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import { startRuntime } from '../runtime/start-runtime.ts'
import { Teardown } from '../../nursery/runtime/teardown.ts'
import type { RootConfig } from './root-config.ts'
import type { SeedSettings } from '../../features/network/feature.ts'

/**
 * Starts this process as a root: opens its mesh and boots the actor.
 *
 * @param ownsProcess whether the process exists only for this actor
 * @param startScope cancels a wait for the previous version
 */
export async function startRoot(
  config: RootConfig,
  ownsProcess = false,
  startScope = currentScope(),
): Promise<ActorRuntime> {
  // Runs only if the start fails. A running actor closes these itself.
  const rollback = new Teardown()
  const teardown = new Teardown()
  rollback.add(() => teardown.run())
  try {
    const seeds = await findSeeds(config)
    const { files, ...access } = await openAccess(config, rollback)
    const locks = await awaitLocks(config, files, teardown, startScope)
    const identity = await openIdentity(config.keepsIdentity ? files?.keyFor(config.actor.name) : undefined)
    const seat = await openSeat(config, files, identity.peerId)
    if (typeof seat === 'object') rollback.add(() => seat.close())
    const hasMet = files !== undefined && (await readHasMet(files.hasMet))
    const hasJoin = typeof config.join !== 'string' && config.join.length > 0
    const features: SeedSettings = { ...config.features, seeds }
    const options: RuntimeOptions = {
      ...features,
      ...config.actor,
      ...access,
      identity,
      network: { ...config.network, joinEndpoint: files && joinRequestHandler(files.ledger, files.invitations) },
      treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)),
      depth: 0,
      ...(await seedsToAwait(config, seeds, files, hasMet)),
      ownsProcess,
      startScope,
      files,
      election: {
        seat,
        seeds: hasJoin ? seedsAtStart(seeds) : undefined,
        isInvited: files?.isInvited,
        hasMet,
        resetAfterMs: config.resetAfterMs,
      },
    }
    const runtime = await startRuntime(options, teardown)
    for (const lock of locks) lock.offer(runtime)
    return runtime
  } catch (error) {
    await rollback.run()
    throw error
  }
}

async function openSeat(
  { seat }: RootConfig,
  files: MeshFiles | undefined,
  peerId: string,
): Promise<ElectionOptions['seat']> {
  if (typeof seat === 'object') return await openVoteFile(seat, peerId)
  if (seat !== 'machine') return seat
  return await openSeatFile(files!.seat, peerId)
}

async function awaitLocks(
  { actor, locks }: RootConfig,
  files: MeshFiles | undefined,
  teardown: Teardown,
  scope: CancelScope,
): Promise<Handover[]> {
  if (files === undefined || locks.length === 0 || actor.sharesProcess === true) return []
  const { awaitPreviousVersion } = await import('./await-previous-version.ts')
  return await awaitPreviousVersion(files.rendezvous, actor.name, locks, teardown, scope)
}

/**
 * What a root tries before it starts alone. One that was given no address waits only briefly, so that a machine that
 * once joined and is gone delays each start of a plain program as little as possible.
 */
async function seedsToAwait(
  { network, features }: RootConfig,
  { hints, places }: MeshSeeds,
  files: MeshFiles | undefined,
  hasMet: boolean,
): Promise<Pick<RuntimeOptions, 'join' | 'remembered' | 'searches' | 'waitsBriefly' | 'mayHaveRival'>> {
  const remembered = files === undefined ? [] : await readKeptSeeds(files.addresses, files.ledger)
  const expectsOthers = hints.length + places.length > 0 || (network.listen !== undefined && remembered.length > 0)
  // Multicast DNS cannot show that nobody is there, so its search ends only by the timeout.
  const searches = places.length + (features.mdns === true ? 1 : 0)
  // No rule can tell from a lone root's dials whether its mesh runs elsewhere, unless it has no tie to another machine.
  const hasTies = Boolean(network.relays) || hints.length + searches + remembered.length > 0
  const mayHaveRival = files !== undefined && !takeNewSecret(files) && (hasTies || hasMet)
  return { join: hints, remembered, searches, waitsBriefly: !expectsOthers, mayHaveRival }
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
