import { observeMesh, type Portal } from '../../../index.ts'
import { knownMeshes } from '../../../admin.ts'
import type { ArbiterSnapshot, DiscoverySnapshot, MemberSnapshot, MeshObserver } from '../../../observe.ts'
import { guestInvitationOf, readJoinTarget } from '../../../discovery/admission/join-target.ts'
import { isProfileName, profiles } from '../../../discovery/records/profile.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { findOne } from './find-one.ts'

/** Maximum meshes listed in a message. */
const MAX_SHOWN_MESHES = 8
/** A first reply through a relay that is 80 ms from both ends takes half of this. @limit Internal */
const RELAYED_REPLY_MS = 5_000

/** An observer connection, with the snapshot and member list that it last fetched. */
export class MeshView implements AsyncDisposable {
  readonly observer: MeshObserver
  #snapshot: DiscoverySnapshot
  #members: readonly MemberSnapshot[]

  constructor(observer: MeshObserver, snapshot: DiscoverySnapshot, members: readonly MemberSnapshot[]) {
    this.observer = observer
    this.#snapshot = snapshot
    this.#members = members
  }

  get mesh(): string {
    return this.observer.mesh
  }

  /** Whether this is the view of a guest that sees only what it may call. Its gateway is then not among the actors. */
  get isPartial(): boolean {
    return !this.#members.some(({ id }) => id === this.#snapshot.self.id)
  }

  /** The default time for an actor's first reply. It includes a dial, and between hosts perhaps the search for a relay. */
  get replyMs(): number {
    const { profile } = this.#snapshot
    const { dialTimeout } = profiles[isProfileName(profile) ? profile : 'lan']
    return profile === 'loopback' ? dialTimeout : Math.max(dialTimeout, RELAYED_REPLY_MS)
  }

  snapshot(): DiscoverySnapshot {
    return this.#snapshot
  }

  arbiter(): ArbiterSnapshot | null {
    return this.#snapshot.arbiter
  }

  /** Every live actor, the oldest first. */
  members(): readonly MemberSnapshot[] {
    return this.#members
  }

  /** By name, id or the end of an id. @throws CommandError `NO_SUCH_ACTOR`, `AMBIGUOUS` */
  member(given: string): MemberSnapshot {
    return findOne(this.#members, given)
  }

  portal(member: MemberSnapshot): Portal {
    return this.observer.portal(member)
  }

  /** Fetches a new snapshot, and the member list only if it has changed. */
  async refresh(): Promise<void> {
    const snapshot = await this.observer.snapshot({ limit: 0 })
    if (stateOf(snapshot) !== stateOf(this.#snapshot)) this.#members = await this.observer.members()
    this.#snapshot = snapshot
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.observer.leave()
  }
}

/** @throws CommandError `NOBODY_THERE` when no program of the mesh can be reached */
export async function openMeshView(mesh: string): Promise<MeshView> {
  const observer = await connect(mesh)
  try {
    const [snapshot, members] = await Promise.all([observer.snapshot({ limit: 0 }), observer.members()])
    return new MeshView(observer, snapshot, members)
  } catch (error) {
    await observer.leave()
    throw error
  }
}

async function connect(mesh: string): Promise<MeshObserver> {
  try {
    return await observeMesh({ mesh })
  } catch (error) {
    if (!(error instanceof Error) || (error as { code?: unknown }).code !== 'MESH_UNREACHABLE') throw error
    const isGuest = (await guestInvitationOf(readJoinTarget(mesh))) !== undefined
    const lines = [error.message, ...(isGuest ? [] : await adviceFor(mesh))]
    throw new CommandError('NOBODY_THERE', EXIT.unreachable, lines.join('\n'), { mesh })
  }
}

/** What to do about a mesh that does not answer, as lines. */
async function adviceFor(mesh: string): Promise<string[]> {
  const known = await knownMeshes()
  if (known.some(({ name, joined }) => name === mesh && joined))
    return [
      `check that 'greenroom up --mesh ${mesh}' runs on another machine of the mesh, and that this machine can reach its port`,
    ]
  const others = known
    .filter(({ name, joined, founded, programs }) => name !== mesh && (joined || founded === true || programs > 0))
    .toSorted((a, b) => Number(b.joined) - Number(a.joined))
    .map(({ name }) => `'${name}'`)
  const shown = others.slice(0, MAX_SHOWN_MESHES).join(', ') + (others.length > MAX_SHOWN_MESHES ? ' and others' : '')
  return [
    ...(others.length === 0 ? [] : [`this machine knows ${shown}: choose a mesh with --mesh`]),
    `'greenroom up --mesh ${mesh}' runs a resident root here, 'greenroom join <invitation>' joins a mesh of other machines, ` +
      "'greenroom context list' shows the meshes that you named",
  ]
}

/** A fingerprint of the member list, which is large and rarely changes. */
function stateOf({ digest, suspicions, links }: DiscoverySnapshot): string {
  return JSON.stringify([digest, suspicions.map(({ accused }) => accused.id), links.map(({ id }) => id)])
}
