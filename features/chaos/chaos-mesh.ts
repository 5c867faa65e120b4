import { LOOK } from '../../discovery/shell/builtins.ts'
import type { MemberSnapshot } from '../../discovery/shell/snapshot.ts'
import { GreenroomError, NotGranted, RemoteActorError, showActor } from '../../node/errors/errors.ts'
import { listWork } from '../../nursery/runtime/unfinished-work.ts'
import { type ArgumentsOf, ask, type ResultOf, type ValueBuiltin } from '../../rpc/functions/define-builtin.ts'
import { allValues, type Answer, askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { ACT_TIMEOUT_MS } from '../observer/connected-observer.ts'
import type { MeshObserver } from '../observer/mesh-observer.ts'
import { CHAOS_FAULT, CHAOS_LINKS, CHAOS_STATUS } from './builtins.ts'
import type { Fault, FaultKind, LinkRule } from './fault.ts'

/** How long a root has to confirm a link rule. The rule itself may hold a relayed answer back. @limit Internal */
const RULE_ANSWER_MS = 2_000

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
    const silent = survey.members.filter((member) => member.parent === null && !this.#allows.has(lifeOf(member)))
    throw new GreenroomError(
      'CHAOS_NOT_ALLOWED',
      "no root that answers allows chaos: start one with 'greenroom up --allow-chaos', or a program with allowChaos: true" +
        (silent.length === 0 ? '' : `. No answer came from ${listWork(silent.map(showActor))}`),
    )
  }

  async survey(): Promise<MeshSurvey> {
    const members = await this.#observer.members()
    const unknown = members.filter((member) => member.parent === null && !this.#allows.has(lifeOf(member)))
    for (const answer of await this.#ask(unknown, CHAOS_STATUS)) this.#noteIfAllowed(answer)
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
  async inject(fault: Fault, target: MemberSnapshot, survey: MeshSurvey, why: string): Promise<void> {
    const { kind, forMs } = fault
    const { self } = this.#observer
    const parent = kind === 'kill' ? survey.members.find(({ id }) => id === target.parent) : undefined
    const [needsRule] = allValues(
      await this.#ask([parent ?? target], CHAOS_FAULT, kind, target.id, forMs, why, self.name),
    )
    if (needsRule === true && kind !== 'kill') await this.#sendRule({ ...fault, kind }, target, survey)
  }

  /** Waits until these actors have booted and answer. */
  async reach(actors: Members): Promise<void> {
    allValues(await this.#ask(actors, CHAOS_STATUS))
  }

  /** Says how the roots that allow chaos have not settled yet; undefined if they have. */
  async whyUnsettled({ roots }: MeshSurvey): Promise<string | undefined> {
    if (roots.length === 0) return 'no root that allows chaos answers'
    const views = allValues(await this.#ask(roots, LOOK, { limit: 0 }))
    const [suspicion] = views.flatMap(({ suspicions }) => suspicions)
    if (suspicion !== undefined) return `${suspicion.accused.name} is still suspected`
    if (new Set(views.map(({ counts }) => counts.roots)).size > 1) return 'the roots disagree on who is in the mesh'
    if (new Set(views.map(({ arbiter }) => arbiter?.id)).size > 1) return 'the roots disagree on the arbiter'
    return views[0]?.arbiter === null ? 'there is no arbiter' : undefined
  }

  /** Gives each root the time that is left, so that all end the fault together. */
  async #sendRule(fault: Fault & Pick<LinkRule, 'kind'>, target: MemberSnapshot, survey: MeshSurvey): Promise<void> {
    const { kind, forMs, delayMs = 0 } = fault
    const ids = survey.roots.map(({ id }) => id)
    const ownRoot = survey.members.find(({ id }) => id === this.#observer.self.id)?.root
    // Connecting must not use up the fault's time. A silent root shows in the recovery check.
    const connected = await this.#ask(survey.roots, CHAOS_STATUS)
    const roots = connected.filter(({ silent }) => silent === undefined).map(({ actor }) => actor)
    // The target may relay the others' requests, and this actor's own part may hold back all answers.
    const groups = [
      roots.filter(({ id }) => id !== ownRoot && id !== target.root),
      roots.filter(({ id }) => id !== ownRoot && id === target.root),
      roots.filter(({ id }) => id === ownRoot),
    ]
    const endsAt = performance.now() + forMs
    const answers: Answer<MemberSnapshot, unknown>[] = []
    for (const group of groups) {
      const leftMs = Math.max(0, Math.round(endsAt - performance.now()))
      const send = (root: MemberSnapshot): Promise<unknown> =>
        ask(this.#observer.portal(root), CHAOS_LINKS, kind, target.id, ids, delayMs, leftMs)
      answers.push(...(await askAll(group, send, RULE_ANSWER_MS)))
    }
    // One root is enough for the fault to be under way.
    if (unanswered(answers).length === answers.length) allValues([...answers, ...connected])
  }

  #noteIfAllowed(answer: Answer<MemberSnapshot, unknown>): void {
    const life = lifeOf(answer.actor)
    if (answer.silent === undefined) return void this.#allows.set(life, answer.value === true)
    // A silent root is asked again in the next survey.
    const cause = answer.error instanceof RemoteActorError ? answer.error.cause : answer.error
    if (cause instanceof NotGranted) this.#refusal = cause
  }

  async #ask<B extends ValueBuiltin>(
    actors: Members,
    builtin: B,
    ...args: ArgumentsOf<B>
  ): Promise<Answer<MemberSnapshot, ResultOf<B>>[]> {
    return await askAll(actors, (actor) => ask(this.#observer.portal(actor), builtin, ...args), ACT_TIMEOUT_MS)
  }
}

/** Identifies one run of an actor. A resident root keeps its peer id when it restarts. */
export function lifeOf({ id, incarnation }: MemberSnapshot): string {
  return `${id}/${incarnation}`
}
