import { followMount } from '../../discovery/admission/follow-mount.ts'
import { type Access, LedgerKeeper } from '../../discovery/admission/ledger-keeper.ts'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import { AddressBook } from '../../discovery/seeds/address-book.ts'
import {
  expectSeeds,
  hasRemoteLink,
  otherMachines,
  seedsOfJoin,
  seesOtherMachine,
} from '../../discovery/seeds/expect-seeds.ts'
import { keepHasMet, keepOffset, readHasMet } from '../../discovery/seeds/kept-values.ts'
import { redialKnownRoots } from '../../discovery/seeds/redial-known-roots.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { addRefusal, whyRefused } from '../../nursery/runtime/readiness.ts'

/** Keeps the stored ledger (secrets and bans) and the address book of a named mesh up to date, and finds restarted roots. */
export function namedMesh(files: MeshFiles): FeatureHooks {
  return {
    async beforeJoin(runtime) {
      const { network, self, scope, discovery } = runtime
      const { identity, secrets } = runtime.options
      runtime.atEnd(keepTermOffset(discovery, files.termOffset))
      runtime.atEnd(keepMeeting(discovery, files))
      const onChange = (access: Access): void => runtime.shareAccess(access)
      const seeds = (runtime.options.join ?? []).map(({ peerId }) => peerId)
      const keeper = await LedgerKeeper.start({
        network,
        identity,
        self,
        scope,
        secrets,
        discovery,
        files,
        seeds,
        onChange,
      })
      runtime.atEnd(() => keeper.close())
      addRefusal(runtime, () => (keeper.hasJoinedTooLate ? 'the mesh has replaced its secret' : undefined))
      const isShutOut = (): boolean => whyRefused(runtime) !== undefined
      if (files.mount !== undefined) runtime.atEnd(followMount(files.mount, keeper, discovery, isShutOut))
      const book = await AddressBook.open({ path: files.addresses, discovery, rendezvous: files.rendezvous })
      runtime.atEnd(() => book.close())
      runtime.atEnd(redialKnownRoots({ network, discovery }))
    },
    async afterSync(runtime) {
      const { discovery, options } = runtime
      const expected = seedsOfJoin(discovery, options.join ?? [])
      if (await readHasMet(files.hasMet)) expected.push(otherMachines(discovery, files.rendezvous))
      runtime.atEnd(expectSeeds(discovery, expected))
    },
  }
}

/**
 * Saves that the mesh has met another machine, whose roots may have no port and so be in no address book. That is
 * forgotten when all of those have left in order. Returns a stop function.
 */
function keepMeeting(discovery: Discovery, { hasMet: paths, rendezvous }: MeshFiles): () => Promise<void> {
  let hasMet = false
  let saved = Promise.resolve()
  const save = (value: boolean): void => {
    hasMet = value
    saved = saved.then(async () => await keepHasMet(paths, value))
  }
  const isAlone = (): boolean =>
    discovery.state.election.view.missing.size === 0 && !seesOtherMachine(discovery, rendezvous)
  if (hasRemoteLink(discovery)) save(true)
  const unlisten = discovery.onEvent((event) => {
    if (event.type === 'linkUp' && !hasMet && hasRemoteLink(discovery)) save(true)
    if (event.type === 'down' && event.why === 'left' && hasMet && !discovery.state.leaving && isAlone()) save(false)
  })
  return async () => {
    unlisten()
    await saved
  }
}

/** Saves each higher term offset, so that fencing tokens outlast a clock that is set back. Returns a stop function. */
function keepTermOffset(discovery: Discovery, paths: readonly string[]): () => Promise<void> {
  let kept = 0
  let saved = Promise.resolve()
  const save = (): void => {
    const { offset } = discovery.state.election
    if (offset <= kept) return
    kept = offset
    saved = saved.then(async () => await keepOffset(paths, offset))
  }
  save()
  const unlisten = discovery.onEvent(save)
  return async () => {
    unlisten()
    await saved
  }
}
