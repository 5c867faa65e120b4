import { withOwnConnection } from '../kit/mesh/with-own-connection.ts'
import { readMesh } from '../../discovery/admission/mesh-files.ts'
import type { MemberSnapshot } from '../../discovery/shell/snapshot.ts'
import { ipOf, isOwn, localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { residentRootStatus } from '../../startup/root/resident-root.ts'
import type { HostLocation, LocatedHosts } from '../../deploy/proxy/host-address.ts'
import type { Hosts } from '../../deploy/rollout/hosts.ts'
import type { HostDeployments } from '../../deploy/status/merged-deployment.ts'

/** How long `proxy` waits for a host to answer at one of its addresses. @limit Internal */
const ADDRESS_PROBE_MS = 3_000
/**
 * The first and the longest wait before `proxy --follow` tries a host's silent addresses again.
 * @limit Internal, with ADDRESS_RETRY_MAX_MS
 */
const ADDRESS_RETRY_MS = 5_000
const ADDRESS_RETRY_MAX_MS = 300_000

/** What one host reports, and what the dials to it have shown. */
interface Probe {
  readonly member: MemberSnapshot
  readonly named: string | undefined
  readonly hasDomain: boolean
  readonly addresses: readonly string[]
  /** It only grows, because each change of an address reloads Caddy. */
  readonly reached: string[]
  isRegisteredHere: boolean
  rounds: number
  /** By `performance.now()`. */
  dueAt: number
}

/** Finds out where the hosts with a domain are. It dials each address of their roots, which must prove their identity. */
export class HostLocator {
  readonly #mesh: string
  /** By the host's id. */
  #probes = new Map<string, Probe>()

  constructor(mesh: string) {
    this.#mesh = mesh
  }

  async locate(hosts: Hosts): Promise<LocatedHosts> {
    const probes = hosts.answers.map((answer) => this.#probeOf(answer, hosts))
    this.#probes = new Map(probes.map((probe) => [probe.member.id, probe]))
    await this.#dial(probes.filter(isDue))
    return { ...hosts, locations: new Map(probes.map((probe) => [probe.member.id, locationOf(probe, hosts)])) }
  }

  /** A host whose addresses have changed is dialled again at once. */
  #probeOf({ host, deployments }: HostDeployments, { members }: Hosts): Probe {
    const member = members.find(({ id }) => id === host.id)!
    const { named, listening = [] } = deployments.find(({ forProxy }) => forProxy !== undefined)?.forProxy ?? {}
    const hasDomain = deployments.some(({ current }) => current?.settings?.domains !== undefined)
    const addresses = worthDialling([...new Set([...member.addresses, ...listening])])
    const reported = { member, named, hasDomain, addresses }
    const known = this.#probes.get(member.id)
    if (known?.addresses.join() === addresses.join()) return { ...known, ...reported }
    return { ...reported, reached: [], isRegisteredHere: false, rounds: 0, dueAt: 0 }
  }

  async #dial(probes: readonly Probe[]): Promise<void> {
    // A guest cannot dial members, and opening the mesh's files would found one.
    if (probes.length === 0 || (await residentRootStatus(this.#mesh)).hasSecret !== true) return
    const files = await readMesh(this.#mesh)
    for (const probe of probes) {
      probe.isRegisteredHere ||= files.roots.some(({ peerId }) => peerId === probe.member.id)
      probe.dueAt = performance.now() + Math.min(ADDRESS_RETRY_MS * 2 ** probe.rounds, ADDRESS_RETRY_MAX_MS)
      probe.rounds += 1
    }
    const dials = probes.flatMap((probe) => unproven(probe).map((address) => ({ probe, address })))
    const ping = async ({ probe, address }: (typeof dials)[number]): Promise<number> =>
      await withOwnConnection(files, { ...probe.member, addresses: [address] }, async (portal) => await portal.ping())
    // A failure is a finding: that address does not lead to the host.
    for (const { actor: dial, silent } of await askAll(dials, ping, ADDRESS_PROBE_MS))
      if (silent === undefined) dial.probe.reached.push(dial.address)
  }
}

function isDue({ hasDomain, named, dueAt }: Probe): boolean {
  return hasDomain && named === undefined && dueAt <= performance.now()
}

function locationOf(probe: Probe, { members }: Hosts): HostLocation {
  const { member, named, addresses, reached } = probe
  const ofOthers = members.filter(({ id }) => id !== member.id).flatMap((other) => other.addresses)
  return { named, isHere: isHere(probe), announced: member.addresses, addresses, reached, ofOthers }
}

/** Loopback counts only for a root that has nothing else, because a container's published port answers there too. */
function worthDialling(addresses: readonly string[]): string[] {
  const direct = addresses.filter((address) => !isRelayed(address))
  return direct.some(isExternalAddress) ? direct.filter(isExternalAddress) : direct
}

function unproven(probe: Probe): string[] {
  return isHere(probe) ? [] : probe.addresses.filter((address) => !probe.reached.includes(address))
}

/** The root of another user is not registered in this user's files, but it answers at an address of this machine. */
function isHere({ isRegisteredHere, reached }: Probe): boolean {
  return isRegisteredHere || reached.some((one) => !isExternalAddress(one) || isOwn(ipOf(one), localInterfaces()))
}
