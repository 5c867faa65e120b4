import { readMesh } from '../../discovery/admission/mesh-files.ts'
import type { Entry } from '../../discovery/rendezvous/rendezvous.ts'
import type { ActorRef } from '../../index.ts'
import { type ActorVitals, type MemberSnapshot, type MeshEvent, readVitals } from '../../observe.ts'
import { ipOf } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { MAX_TREE_TIMEOUT_MS } from '../../nursery/events/actor-tree.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { withOwnConnection } from '../kit/mesh/with-own-connection.ts'
import { showRef, visible } from '../kit/output/text.ts'
import { type Finding, problem, warning } from '../kit/views/finding.ts'
import type { RootFacts } from './mesh.ts'

/** Past events that are searched for restarts. */
const EVENTS_READ = 1_000
/** Maximum roots that are checked for clones, and other addresses dialled for each. */
const MAX_SUSPECTS = 8
const MAX_OTHER_ADDRESSES = 8
/** This many restarts within this many milliseconds are reported, although only one process answers. */
const MANY_RESTARTS = 4
const RESTARTS_MS = 600_000

const REMEDY =
  "on all but one of the machines, restart the root with another 'greenroom up --name', or the program with another name: each name has its own identity. Run 'greenroom leave' before you make an image"

/** What is known about the processes that use one root's identity. */
export interface IdentityFacts {
  readonly root: ActorRef
  /** The distinct processes that answered with it. */
  readonly processes: readonly (Pick<ActorVitals, 'host' | 'pid'> & { readonly address: string })[]
  /** How often it was recently taken over without a goodbye. */
  readonly restarts: number
}

type Restart = Extract<MeshEvent, { type: 'down' }>

/** The recent events in which a new process took over a root's peer id. Clones do that to each other in turn. */
export async function readRestarts({ observer }: MeshView, timeoutMs: number): Promise<Restart[]> {
  const restarts: Restart[] = []
  const options = { recent: EVENTS_READ, follow: false, timeoutMs: Math.min(timeoutMs, MAX_TREE_TIMEOUT_MS) }
  for await (const event of observer.events(options))
    if (event.type === 'down' && event.why === 'restarted') restarts.push(event)
  return restarts
}

/** Asks who answers at each address that a root was seen at. The registry has only one record for a peer id. */
export async function readIdentities(
  mesh: string,
  roots: readonly RootFacts[],
  restarts: readonly Restart[],
  timeoutMs: number,
): Promise<IdentityFacts[]> {
  const files = await readMesh(mesh)
  const local = files.roots
  const suspects = roots
    .map(({ member }) => {
      const own = restarts.filter(({ actor }) => actor.id === member.id)
      const recent = own.filter(({ at }) => Date.now() - at < RESTARTS_MS).length
      return { member, recent, others: otherAddresses(member, roots, own, local) }
    })
    .filter(({ recent, others }) => others.length > 0 || recent >= MANY_RESTARTS)
    .toSorted((a, b) => b.recent - a.recent)
    .slice(0, MAX_SUSPECTS)
  return await Promise.all(
    suspects.map(async ({ member: { name, id, addresses }, recent, others }) => {
      const places = [addresses, ...others.map((address) => [address])]
      const ask = async (place: readonly string[]): Promise<ActorVitals> =>
        await withOwnConnection(files, { name, id, addresses: place }, async (portal) => await readVitals(portal))
      const found = (await askAll(places, ask, timeoutMs)).flatMap(({ value }, i) =>
        value === undefined ? [] : [{ ...value, address: places[i]![0] ?? '' }],
      )
      const distinct = Map.groupBy(found, ({ pid, startedAt }) => `${pid} ${startedAt}`)
      return { root: { name, id }, processes: [...distinct.values()].map(([first]) => first!), restarts: recent }
    }),
  )
}

export function judgeIdentity({ root, processes, restarts }: IdentityFacts): Finding[] {
  if (processes.length > 1) {
    const where = processes.map(
      ({ host, pid, address }) => `process ${pid} on ${visible(host)} (${visible(address.split('/p2p/')[0] ?? '')})`,
    )
    const what = `${showRef(root)} runs on cloned machines that share one identity, so calls reach either: ${where.join(', ')}`
    return [problem('identity', what, REMEDY)]
  }
  if (restarts < MANY_RESTARTS) return []
  return [
    warning(
      'identity',
      `${showRef(root)} was replaced ${restarts} times in ${RESTARTS_MS / 60_000} minutes: it keeps crashing, or cloned machines shared its identity`,
      `check its log. If there are clones: ${REMEDY}`,
    ),
  ]
}

/** Addresses outside a root's record at which a process with its peer id may listen. */
function otherAddresses(
  { id, addresses }: MemberSnapshot,
  roots: readonly RootFacts[],
  restarts: readonly Restart[],
  local: readonly Entry[],
): string[] {
  const port = addresses.map((address) => /\/tcp\/\d+/.exec(address)?.[0]).find(Boolean)
  // Clones have the same neighbours and listen on the same port.
  const connected = roots.flatMap(({ vitals }) => {
    const ends = (vitals?.connections ?? []).filter(({ peer, address }) => peer.id === id && isDirect(address))
    const ips = new Set(ends.flatMap(({ address }) => ipOf(address) ?? []))
    return ips.size < 2 || port === undefined
      ? []
      : [...ips].map((ip) => `/ip${ip.includes(':') ? 6 : 4}/${ip}${port}/p2p/${id}`)
  })
  const here = local.flatMap(({ peerId, addrs }) => (peerId === id ? addrs.filter((one) => !isRelayed(one)) : []))
  const former = restarts.toReversed().flatMap(({ actor }) => actor.addresses.filter((one) => !isRelayed(one)))
  const all = new Set([...connected, ...here, ...former])
  return [...all.difference(new Set(addresses))].slice(0, MAX_OTHER_ADDRESSES)
}

function isDirect(address: string): boolean {
  return isExternalAddress(address) && !isRelayed(address)
}
