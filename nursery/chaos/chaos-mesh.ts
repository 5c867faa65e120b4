import type { DiscoverySnapshot, MemberSnapshot } from '../../discovery/lookup/snapshot.ts'
import { GreenroomError, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import { builtinId, type BuiltinName } from '../../rpc/functions/builtins.ts'
import { ACT_TIMEOUT_MS, MAX_ASKED_AT_ONCE } from '../observe/connected-observer.ts'
import { mapConcurrently } from '../observe/map-concurrently.ts'
import type { MeshObserver } from '../observe/mesh-observer.ts'
import type { Fault, FaultKind } from './fault.ts'

type Members = readonly MemberSnapshot[]

/** The mesh at one moment. All lists have the oldest actor first. */
export interface MeshSurvey {
  readonly members: Members
  /** The roots that allow chaos. */
  readonly roots: Members
  /** The actors of those roots that the user selected. */
  readonly selected: Members
  readonly targets: Readonly<Record<FaultKind, Members>>
}

interface TargetOptions {
  /** Filters all members of the mesh. */
  readonly select: (members: Members) => Members
  readonly killRoots: boolean
  /** The peer id of the actor that runs the faults, if it is one. */
  readonly self?: string | undefined
}

/** The requests of a chaos run: finds targets, injects faults and checks the roots' views. */
export class ChaosMesh {
  readonly #observer: MeshObserver
  readonly #options: TargetOptions
  /** Whether a root allows chaos, by {@link lifeOf}. */
  readonly #allows = new Map<string, boolean>()
  #refusal: NotGranted | undefined

  constructor(observer: MeshObserver, options: TargetOptions) {
    this.#observer = observer
    this.#options = options
  }

  /** The first survey of a run. @throws GreenroomError `CHAOS_NOT_ALLOWED` if no root allows chaos, or NotGranted */
  async open(): Promise<MeshSurvey> {
    const survey = await this.survey()
    if (survey.roots.length > 0) return survey
    if (this.#refusal !== undefined) throw this.#refusal
    throw new GreenroomError(
      'CHAOS_NOT_ALLOWED',
      "no root that answers allows chaos: start one with 'greenroom up --allow-chaos', or a program with allowChaos: true",
    )
  }

  async survey(): Promise<MeshSurvey> {
    const members = await this.#observer.members()
    const unknown = members.filter((member) => member.parent === null && !this.#allows.has(lifeOf(member)))
    await mapConcurrently(unknown, MAX_ASKED_AT_ONCE, async (root) => await this.#askIfAllowed(root))
    const roots = members.filter((member) => this.#allows.get(lifeOf(member)) === true)
    const allowed = members.filter(({ root }) => roots.some(({ id }) => id === root))
    // The run must outlive its faults, so it spares its own actor and that actor's ancestors.
    const spared = new Set([this.#options.self])
    for (const id of spared) spared.add(members.find((member) => member.id === id)?.parent ?? id)
    const wanted = new Set(this.#options.select(members))
    const selected = allowed.filter((one) => wanted.has(one) && one.status !== 'leaving' && !spared.has(one.id))
    const children = selected.filter(({ parent }) => parent !== null)
    const targets = {
      kill: this.#options.killRoots ? selected : children,
      freeze: selected,
      partition: roots.length > 1 ? selected.filter(({ parent }) => parent === null) : [],
      delay: roots.length > 1 ? selected : children,
    }
    return { members, roots, selected, targets }
  }

  /** Resolves once the fault is recorded and under way. */
  async inject(fault: Fault, target: MemberSnapshot, { members, roots }: MeshSurvey, why: string): Promise<void> {
    const { kind, forMs, delayMs = 0 } = fault
    const { self } = this.#observer
    const parent = kind === 'kill' ? members.find(({ id }) => id === target.parent) : undefined
    if ((await this.#ask(parent ?? target, 'chaosFault', kind, target.id, forMs, why, self.name)) !== true) return
    const rule = [kind, target.id, roots.map(({ id }) => id), delayMs, forMs]
    const ownRoot = members.find(({ id }) => id === self.id)?.root
    // This actor's own tree goes last, because its part may hold back the others' answers.
    for (const group of [roots.filter(({ id }) => id !== ownRoot), roots.filter(({ id }) => id === ownRoot)])
      await mapConcurrently(group, MAX_ASKED_AT_ONCE, async (root) => {
        // The fault is under way elsewhere. A root that does not answer shows in the recovery check.
        await this.#ask(root, 'chaosLinks', ...rule).catch(() => currentScope().throwIfCancelled())
      })
  }

  /** Waits until these actors have booted and answer. */
  async reach(actors: Members): Promise<void> {
    await mapConcurrently(actors, MAX_ASKED_AT_ONCE, async (actor) => await this.#ask(actor, 'chaosStatus'))
  }

  /** Says how the roots that allow chaos have not settled yet; undefined if they have. */
  async whyUnsettled({ roots }: MeshSurvey): Promise<string | undefined> {
    const views = await mapConcurrently(
      roots,
      MAX_ASKED_AT_ONCE,
      async (root) => (await this.#ask(root, 'look', { limit: 0 })) as DiscoverySnapshot,
    )
    const [suspicion] = views.flatMap(({ suspicions }) => suspicions)
    if (suspicion !== undefined) return `${suspicion.accused.name} is still suspected`
    if (new Set(views.map(({ counts }) => counts.roots)).size > 1) return 'the roots disagree on who is in the mesh'
    if (new Set(views.map(({ arbiter }) => arbiter?.id)).size > 1) return 'the roots disagree on the arbiter'
    return views[0]?.arbiter === null ? 'there is no arbiter' : undefined
  }

  async #askIfAllowed(root: MemberSnapshot): Promise<void> {
    try {
      this.#allows.set(lifeOf(root), (await this.#ask(root, 'chaosStatus')) === true)
    } catch (error) {
      currentScope().throwIfCancelled()
      // An older release lacks the function. A silent root is asked again in the next survey.
      const cause = error instanceof RemoteActorError ? error.cause : error
      if (cause instanceof GreenroomError && cause.code === 'NOT_EXPOSED') this.#allows.set(lifeOf(root), false)
      if (cause instanceof NotGranted) this.#refusal = cause
    }
  }

  async #ask(actor: MemberSnapshot, name: BuiltinName, ...args: unknown[]): Promise<unknown> {
    const portal = this.#observer.portal(actor)
    return await failAfterLoopTime(ACT_TIMEOUT_MS, async () => await portal.call(builtinId(name), ...args))
  }
}

/** Identifies one run of an actor. A host peer keeps its peer id when it restarts. */
export function lifeOf({ id, incarnation }: MemberSnapshot): string {
  return `${id}/${incarnation}`
}
