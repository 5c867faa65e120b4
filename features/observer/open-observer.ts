import { isOtherMember, isSecretRefused } from '../../discovery/shell/dial-outcome.ts'
import { FOREIGN_PEER, isForeignPeer } from '../../discovery/shell/foreign-peer.ts'
import { oldSecretAdvice } from '../../discovery/admission/join-requests.ts'
import { addToAddressBook, type KeptRoot, readKeptSeeds } from '../../discovery/seeds/address-book.ts'
import { identifyRoots } from '../../discovery/seeds/identify-roots.ts'
import { endpointsOf } from '../../node/network/connections/multiaddrs.ts'
import { type MeshFiles, readMesh } from '../../discovery/admission/mesh-files.ts'
import { secretHere } from '../../discovery/admission/stored-mesh.ts'
import {
  CancelScope,
  currentScope,
  currentSignal,
  outsideScopes,
  untilCancelled,
} from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { type CallingNetwork, startCallingNetwork } from '../../node/network/network.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { isExternalAddress, withoutPeer } from '../../node/network/connections/multiaddrs.ts'
import { localNetworkAdvice } from '../../node/network/connections/local-network.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { type Client, openClient } from '../../rpc/open-client.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { dropDeadRelays } from './drop-dead-relays.ts'
import { followGrants } from '../grants/follow-grants.ts'
import { guestInvitationOf, readJoinTarget } from '../../discovery/admission/join-target.ts'
import { findSeeds } from '../joining/find-seeds.ts'
import { firstToAnswer, withRootsTried } from '../../nursery/inspect/ask-all.ts'
import type { MeshObserver } from './mesh-observer.ts'
import { ObserverConnection } from './observer-connection.ts'
import { ConnectedObserver } from './connected-observer.ts'
import type { GatewayLink } from '../guest/gateway-link.ts'
import { gatewayLinkOf } from '../guest/feature.ts'
import type { ObserveOptions } from './observe-mesh.ts'

/** Maximum addresses listed in an error message. */
const MAX_SHOWN_ADDRESSES = 8
/** An observer closes its connection to an actor after this long without a request. @limit Internal */
const OBSERVER_IDLE_MS = 20_000

/** Implements `observeMesh`. @param runtime the actor whose connections the observer uses, if any */
export async function openObserver(options: ObserveOptions, runtime: ActorRuntime | undefined): Promise<MeshObserver> {
  const { name = operatorName() } = options
  const gateway = runtime && gatewayLinkOf(runtime)
  if (gateway !== undefined) return guestObserver(gateway)
  if (runtime !== undefined) {
    const { self, rpc } = runtime
    return new ConnectedObserver(new ObserverConnection({ mesh: runtime.options.mesh, self, gate: self, rpc }))
  }
  const caller = currentScope()
  await caller.checkpoint()
  // The connections outlive the caller's scope, so only the attempt is cancelled with it.
  return await outsideScopes(async () => {
    const attempt = CancelScope.beside(currentScope())
    const unlink = caller.onCancel((reason) => {
      noteInterrupted(reason, `connecting to ${options.mesh === undefined ? 'the mesh' : `mesh '${options.mesh}'`}`)
      attempt.cancel(reason)
    })
    try {
      return await attempt.run(async () => await observeFromOutside(options, name))
    } catch (error) {
      throw attempt.reason ?? error
    } finally {
      unlink()
    }
  })
}

async function observeFromOutside({ mesh: named, join }: ObserveOptions, name: string): Promise<MeshObserver> {
  const joinTarget = readJoinTarget(named, join)
  const invitation = await guestInvitationOf(joinTarget)
  if (invitation !== undefined) return await observeAsGuest(invitation, name)
  const { mesh, hints, places } = await findSeeds(joinTarget)
  if (mesh === undefined)
    throw new InvalidArgument("no mesh to observe: pass 'mesh' to observeMesh(), or set GREENROOM_MESH")
  // Opening an unknown mesh would create it, and this machine could then not join the real one.
  if (hints.length === 0 && (await secretHere(mesh)) === undefined) throw unreachable(mesh, [])
  const files = await readMesh(mesh)
  const { roots, ledger } = files
  const entries = roots
    // The oldest root has the longest history.
    .toSorted((a, b) => Number(a.startedAt) - Number(b.startedAt))
    .map(({ peerId, addrs, name: of }): Target => ({ name: of, id: peerId, addresses: addrs }))
  const secrets = new MeshSecrets(ledger.secrets)
  // Addresses without peer ids cost a handshake each, so they are the last resort.
  const remote = entries.length + hints.length > 0 ? hints : await identifyRoots(places, secrets, currentSignal())
  // The inviter may be retired. But a caller that lists addresses wants no others.
  const isPinned = join !== undefined && typeof join !== 'string' && join.length > 0
  const remembered = isPinned ? [] : await readKeptSeeds(files.addresses, ledger)
  if (entries.length + remote.length + remembered.length === 0)
    throw unreachable(
      mesh,
      places.map((place) => ({ name: place, id: '', addresses: [place] })),
    )
  const identify = async (addresses: readonly string[]): Promise<Target[]> =>
    isPinned ? [] : targetsOf(await identifyRoots(addresses, secrets, currentSignal()), files)
  // A root of this machine keeps the address book itself.
  const saveRoots = entries.length > 0 ? undefined : async (live: readonly Target[]) => await saveIn(files, live)
  const client = await openClient(name, async (identity) =>
    withSecretRenewal(await startCallingNetwork({ identity, secret: secrets }), secrets, files),
  )
  const { network, rpc, close } = client
  try {
    await followGrants(mesh, files, client)
    const others = [...entries, ...targetsOf([...remote, ...remembered], files)]
    const gate = await findGate(client, others, mesh, identify)
    const hasCarrier = ({ id }: Target): boolean => network.routes.carrierTo(id) !== undefined
    const dial = async (root: Target): Promise<void> => {
      if (!hasCarrier(root)) await untilCancelled(currentScope(), network.dialAnew(root.id, root.addresses))
    }
    const self = client.target()
    const connection = new ObserverConnection({ mesh, self, gate, others, rpc, dial, saveRoots, close })
    network.liveness.follow(connection)
    network.routes.start({
      name: `this command (${name})`,
      isOff: false,
      isObserver: true,
      planner: () => connection.gate.id,
      mayBeRemote: (peer) => peer !== connection.gate.id,
      whenKnown: async (peer) => {
        // The gate plans the route, so a lost one is replaced first. If none answers, the search reports that.
        if (peer !== connection.gate.id && !hasCarrier(connection.gate))
          await connection.scope.run(async () => await connection.snapshot({ limit: 0 })).catch(() => {})
      },
    })
    network.idle.start({ idleMs: OBSERVER_IDLE_MS, keeps: (peer) => peer === connection.gate.id })
    dropDeadRelays(connection, network)
    return new ConnectedObserver(connection)
  } catch (error) {
    await close()
    throw error
  }
}

/** One target for each root that is not banned, with all of its addresses. */
function targetsOf(roots: readonly KeptRoot[], { ledger }: MeshFiles): Target[] {
  return [...Map.groupBy(roots, ({ peerId }) => peerId)]
    .filter(([id]) => ledger.banOf(id) === undefined)
    .map(([id, same]) => ({
      name: same.find(({ name }) => name !== undefined)?.name ?? 'a root',
      id,
      addresses: [...new Set(same.flatMap(({ addrs }) => addrs))],
    }))
}

async function saveIn(files: MeshFiles, roots: readonly Target[]): Promise<void> {
  const kept = roots.map(({ name, id, addresses }): KeptRoot => ({ peerId: id, addrs: addresses, name }))
  await addToAddressBook(files.addresses, kept)
}

async function observeAsGuest(invitation: string, name: string): Promise<MeshObserver> {
  const link = await (await import('../guest/gateway-link.ts')).openGatewayLink(invitation, name)
  try {
    await link.connect()
    return guestObserver(link, () => link.close())
  } catch (error) {
    await link.close()
    throw error
  }
}

function guestObserver(
  { invitation: { mesh }, self, gateway, rpc }: GatewayLink,
  close?: () => Promise<void>,
): MeshObserver {
  return new ConnectedObserver(new ObserverConnection({ mesh, self, gate: gateway, isGuest: true, rpc, close }))
}

/** Observers are not notified of a secret rotation, so reread the stored secrets when a dial fails or a member asks. */
function withSecretRenewal(network: CallingNetwork, secrets: MeshSecrets, files: MeshFiles): CallingNetwork {
  // Keep the current secrets if the file cannot be read.
  const renew = async (): Promise<void> => secrets.set(await files.readSecrets().catch(() => secrets.valid()))
  void network.expiredSecrets.renewBy(renew)
  const withNewest =
    <A extends unknown[], T>(dial: (...to: A) => Promise<T>) =>
    async (...to: A): Promise<T> => {
      const tried = secrets.newest
      try {
        return await dial(...to)
      } catch (error) {
        await renew()
        if (Buffer.from(tried).equals(secrets.newest)) throw error
        return await dial(...to)
      }
    }
  return {
    ...network,
    connect: withNewest(async (...to: Parameters<CallingNetwork['connect']>) => await network.connect(...to)),
    reach: withNewest(async (...to: Parameters<CallingNetwork['reach']>) => await network.reach(...to)),
    dialAnew: withNewest(network.dialAnew),
  }
}

/**
 * Prefers roots earlier in the list. If none answers, tries the members that have taken their addresses.
 *
 * @throws GreenroomError `MESH_UNREACHABLE`, `SECRET_CHANGED`
 */
async function findGate(
  { network, rpc }: Client,
  roots: readonly Target[],
  mesh: string,
  identify: (addresses: readonly string[]) => Promise<Target[]>,
): Promise<Target> {
  const taken = new Set<string>()
  const reach = async (tried: Target): Promise<void> => {
    try {
      // A lane must not dial: later calls would join it, and its dial has no relay to fall back on yet.
      await network.reach(tried.id, tried.addresses, currentSignal())
      await rpc.reach(tried)
    } catch (error) {
      const [endpoint] = endpointsOf(tried.addresses)
      if (endpoint !== undefined && isOtherMember(error)) taken.add(endpoint)
      throw error
    }
  }
  const { root, failures } = await firstToAnswer(roots, reach)
  if (root !== undefined) return root
  const { root: successor } = await firstToAnswer(await identify([...taken]), reach)
  if (successor !== undefined) return successor
  if (!failures.some(isSecretRefused)) throw unreachable(mesh, roots, failures[0])
  const message = `mesh '${mesh}' cannot be reached from here: the mesh secret has changed and this machine has an old one: ${oldSecretAdvice(mesh)}`
  throw withRootsTried(new GreenroomError('SECRET_CHANGED', message, { cause: failures.find(isSecretRefused) }), roots)
}

function unreachable(mesh: string, roots: readonly Target[], cause?: unknown): GreenroomError {
  const tried = [
    ...new Set(
      roots.flatMap(({ addresses }) => addresses.find(isExternalAddress) ?? addresses[0] ?? []).map(withoutPeer),
    ),
  ]
  const shown = visible(tried.slice(0, MAX_SHOWN_ADDRESSES).join(', '))
  const more = tried.length > MAX_SHOWN_ADDRESSES ? ` and ${tried.length - MAX_SHOWN_ADDRESSES} more` : ''
  const what = roots.length === 0 ? 'this machine knows of no running member' : `no root answers at ${shown}${more}`
  const why = roots.length === 1 && isForeignPeer(cause) ? `: ${FOREIGN_PEER}` : ''
  const message = `mesh '${mesh}' cannot be reached from here: ${what}${why}${localNetworkAdvice(cause)}`
  return withRootsTried(new GreenroomError('MESH_UNREACHABLE', message, { cause }), roots)
}
