// A root cannot change its profile while it runs, because leases depend on it. So it asks before it joins.
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import { isProfileName, LONGEST_PROFILE, type ProfileName } from '../../discovery/records/profile.ts'
import { readKeptSeeds } from '../../discovery/seeds/address-book.ts'
import { keepProfile, readKeptProfile } from '../../discovery/seeds/kept-values.ts'
import { resolveSeed } from '../../discovery/seeds/resolve-seed.ts'
import { LOOK } from '../../discovery/shell/builtins.ts'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import { CancelScope, currentScope, currentSignal } from '../../node/scopes/cancel-scope.ts'
import type { FeatureHooks, ServingActor } from '../../nursery/runtime/feature.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { MeshSeeds } from '../joining/find-seeds.ts'
import { askWithin, firstToAnswer } from '../../nursery/inspect/ask-all.ts'

/**
 * How long a starting root waits for another machine to report the mesh's profile. It then takes the last profile that
 * this machine has learned, or else `lan`.
 * @limit Internal
 */
const MESH_PROFILE_MS = 3_000

/** A root to ask. A `join` address may lack the peer id. */
interface Seed {
  readonly peerId?: string
  readonly addrs: readonly string[]
}

/** Gives a root the profile of the roots that it joins through. */
export function meshProfile(files: MeshFiles, { hints, places }: MeshSeeds): FeatureHooks {
  return {
    async chooseProfile(actor) {
      const given = [...hints, ...places.map((place) => ({ addrs: [place] }))]
      const seeds: Seed[] = [...given, ...(await readKeptSeeds(files.addresses, files.ledger))]
      if (seeds.length === 0) return undefined
      const asking = askInBackground(actor, seeds, files.profile)
      // A root that waits only briefly for remembered roots does not wait for their answer as well.
      const told = actor.options.waitsBriefly === true ? undefined : await waitAtMost(MESH_PROFILE_MS, asking)
      return told ?? (await readKeptProfile(files.profile)) ?? guessProfile(seeds)
    },
  }
}

function guessProfile(seeds: readonly Seed[]): ProfileName | undefined {
  return seeds.some(({ addrs }) => addrs.some(isExternalAddress)) ? 'lan' : undefined
}

/** Saves the answer, so one that comes too late serves the next start. It ends with the actor, and never rejects. */
function askInBackground(actor: ServingActor, seeds: readonly Seed[], file: string): Promise<ProfileName | undefined> {
  const scope = CancelScope.beside(actor.scope)
  const askAndSave = async (): Promise<ProfileName | undefined> => {
    const profile = await askFirst(actor, seeds)
    if (profile !== undefined) await keepProfile(file, profile)
    return profile
  }
  // It throws only when it is cancelled.
  const asking = scope.run(askAndSave).catch(() => undefined)
  actor.teardown.add(async () => {
    scope.cancel('the actor has stopped')
    await asking
    scope.close()
  })
  return asking
}

async function askFirst(actor: ServingActor, seeds: readonly Seed[]): Promise<ProfileName | undefined> {
  let profile: ProfileName | undefined
  const askRoot = async (seed: Seed): Promise<void> => {
    const told = await askWithin(LONGEST_PROFILE.dialTimeout, async () => await askSeed(actor, seed))
    profile ??= told
  }
  const { root, failures } = await firstToAnswer(seeds, async (seed) => {
    const asked = await firstToAnswer(await rootsAt(seed), askRoot)
    if (asked.root === undefined) throw asked.failures[0]
  })
  if (root === undefined) areaLog('discovery').debug(`no root told its profile: ${describeError(failures[0])}`)
  return profile
}

/** A DNS name may lead to several roots, and the first may be this one. A look-up cannot be cancelled, only left. */
async function rootsAt(seed: Seed): Promise<Seed[]> {
  if (seed.peerId !== undefined) return [seed]
  const addresses = await waitAtMost(Infinity, resolveSeed(seed.addrs[0]!), { scopes: [currentScope()] })
  return (addresses ?? []).map((address) => ({ addrs: [address] }))
}

/** Every release serves its snapshot to members. The connection stays open for the join. */
async function askSeed({ network, rpc }: ServingActor, { peerId, addrs }: Seed): Promise<ProfileName | undefined> {
  const id = peerId ?? (await network.dialAhead(addrs[0]!, currentSignal()))
  const { profile } = await ask(rpc.portal({ name: 'a root', id, addresses: addrs }), LOOK, { limit: 0 })
  return isProfileName(profile) ? profile : undefined
}
