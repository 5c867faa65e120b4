import type { ActorRow, Tone } from '../../../kit/routes/messages.ts'
import { plural } from '../../../kit/page/format.ts'
import type { Host } from '../../../kit/page/hosts.ts'

/** Names in one line. Further roots are counted. */
const MAX_NAMED = 3
/** Names of departed roots that are remembered, to tell a return from a first arrival. */
const MAX_ABSENT = 500

export interface Line {
  readonly text: string
  readonly tone: Tone
}

/** The mesh at one moment. */
export interface Scene {
  readonly hosts: readonly Host[]
  readonly arbiter: ActorRow | undefined
}

/**
 * Tells what happens in a mesh, one line at a time. Each line is the most important difference between the mesh and
 * what has been told so far. So nothing queues up, and no line is about a state that has passed.
 */
export class Narrator {
  #roots: Map<string, ActorRow>
  #actors: Set<string>
  #suspects = new Set<string>()
  #arbiter: string | undefined
  readonly #absent = new Set<string>()

  constructor({ hosts, arbiter }: Scene) {
    this.#roots = new Map(hosts.map(({ root }) => [root.id, root]))
    this.#actors = new Set(hosts.flatMap(({ tree }) => tree.map(({ actor }) => actor.id)))
    this.#arbiter = arbiter?.id
  }

  /** Returns undefined if there is no news. */
  next(scene: Scene): Line | undefined {
    const roots = scene.hosts.map(({ root }) => root)
    return (
      this.#departures(roots) ??
      this.#suspicions(roots) ??
      this.#arrivals(roots) ??
      this.#election(scene.arbiter) ??
      this.#starts(scene.hosts)
    )
  }

  #departures(roots: readonly ActorRow[]): Line | undefined {
    const present = new Map(roots.map((root) => [root.id, root]))
    // A root may get its machine's name only after it has been told.
    for (const root of roots) if (this.#roots.has(root.id)) this.#roots.set(root.id, root)
    const gone = [...this.#roots.values()].filter(({ id }) => !present.has(id))
    if (this.#absent.size > MAX_ABSENT) this.#absent.clear()
    for (const { id, name } of gone) {
      this.#roots.delete(id)
      this.#suspects.delete(id)
      this.#absent.add(name)
    }
    // One that has restarted meanwhile is told as a return.
    const missed = gone.filter(({ name }) => !roots.some((root) => root.name === name && !this.#roots.has(root.id)))
    return about(missed, 'is gone', 'are gone', 'bad')
  }

  #suspicions(roots: readonly ActorRow[]): Line | undefined {
    const suspects = roots.filter(({ id, health }) => health === 'suspect' && this.#roots.has(id))
    const fresh = suspects.filter(({ id }) => !this.#suspects.has(id))
    const cleared = roots.filter((root) => this.#suspects.has(root.id) && !suspects.includes(root))
    this.#suspects = new Set(suspects.map(({ id }) => id))
    return about(fresh, 'does not answer', 'do not answer', 'warn') ?? about(cleared, 'answers again', 'answer again')
  }

  #arrivals(roots: readonly ActorRow[]): Line | undefined {
    // A host without a name gets its machine's at the first poll.
    const arrived = roots.filter(({ id, health }) => !this.#roots.has(id) && health !== 'not polled')
    const returned = arrived.filter(({ name }) => this.#absent.has(name))
    for (const root of returned.length > 0 ? returned : arrived) {
      this.#roots.set(root.id, root)
      this.#absent.delete(root.name)
    }
    return about(returned, 'is back', 'are back') ?? about(arrived, 'has joined', 'have joined')
  }

  #election(arbiter: ActorRow | undefined): Line | undefined {
    if (arbiter?.id === this.#arbiter) return undefined
    this.#arbiter = arbiter?.id
    return { text: arbiter ? `${arbiter.name} is elected arbiter` : 'The mesh has no arbiter', tone: 'arbiter' }
  }

  #starts(hosts: readonly Host[]): Line | undefined {
    const told = this.#actors
    const children = ({ tree }: Host): ActorRow[] => tree.slice(1).map(({ actor }) => actor)
    // A host that returns briefly lists the actors that it has ended. Those never answer a poll.
    const started = (host: Host): ActorRow[] => children(host).filter(({ id, reading }) => reading && !told.has(id))
    const host = hosts.find((one) => this.#roots.has(one.root.id) && started(one).length > 0)
    this.#actors = new Set(hosts.flatMap((one) => children(one).flatMap(({ id }) => (told.has(id) ? id : []))))
    if (host === undefined) return undefined
    const fresh = children(host).filter(({ id }) => !told.has(id))
    for (const { id } of fresh) this.#actors.add(id)
    const what = fresh.length === 1 ? fresh[0]!.name : plural(fresh.length, 'actor')
    return { text: `${host.root.name} starts ${what}`, tone: 'good' }
  }
}

function about(roots: readonly ActorRow[], ofOne: string, ofMany: string, tone: Tone = 'good'): Line | undefined {
  if (roots.length === 0) return undefined
  const names = roots.map(({ name }) => name)
  const who = names.length > MAX_NAMED ? plural(names.length, 'root') : new Intl.ListFormat('en').format(names)
  return { text: `${who} ${roots.length === 1 ? ofOne : ofMany}`, tone }
}
