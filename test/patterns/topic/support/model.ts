// A seeded model of topics. It knows what each actor has published, and so what each subscription must account for.
// The seed fixes the actors and the steps, not the scheduling.
import { type RandomSource, randomSource } from '../../../rpc/fixtures/random.ts'
import { deadline } from '../../../support/headroom.ts'
import type { commands, Ending, Seen } from '../fixtures/participant.ts'
import type { Top, World } from './worlds.ts'

type Commands = typeof commands

export interface ModelSize {
  readonly steps: number
  /** Topics of a run that uses many. */
  readonly topics: number
  /** Bytes of the largest burst. */
  readonly burstBytes: number
}

/** Each of a guest's subscriptions is a stream. */
const GUEST_TOPICS = 20
const KINDS = ['root', 'child', 'guest'] as const

/** Messages by topic. */
type Counts = readonly number[]

interface Actor {
  readonly name: string
  readonly kind: (typeof KINDS)[number]
  /** Itself, or a child's root. */
  readonly top: Top
  /** What it has been told to publish. */
  started: Counts
  /** What it has surely published. After a kill, that is what it had flushed. */
  finished: Counts
  flushed: Counts
  /** Its bursts, which run one after another. */
  busy: Promise<void>
  hasEnded: boolean
}

interface Reader {
  readonly id: number
  readonly actor: Actor
  /** For each publisher, the messages that may have been published before the subscription. */
  readonly optional: ReadonlyMap<Actor, Counts>
  /** For each publisher, the messages that it cannot get. */
  readonly excluded: ReadonlyMap<Actor, Counts>
}

/** @throws Error with the seed and the steps, if the law is broken */
export async function checkTopicLaw(seed: number, open: () => Promise<World>, size: ModelSize): Promise<void> {
  await using world = await open()
  const model = new Model(world, randomSource(seed), size)
  try {
    await model.run()
  } catch (cause) {
    const steps = model.steps.join('\n')
    throw new Error(`seed ${seed} failed: ${String(cause)}\nafter these steps:\n${steps}`, { cause })
  } finally {
    model.heal?.()
  }
}

class Model {
  readonly steps: string[] = []
  heal: (() => void) | undefined
  readonly #world: World
  readonly #random: RandomSource
  readonly #size: ModelSize
  readonly #topics: number
  readonly #actors: Actor[] = []
  #readers: Reader[] = []
  /** The root that is cut off. */
  #cut: Actor | undefined
  #nextId = 0

  constructor(world: World, random: RandomSource, size: ModelSize) {
    this.#world = world
    this.#random = random
    this.#size = size
    this.#topics = this.#pick([1, 5, size.topics])!
  }

  async run(): Promise<void> {
    await this.#start('root')
    for (const kind of ['root', 'child', this.#pick(KINDS)!] as const) await this.#start(kind)
    for (const actor of this.#actors) await this.#subscribe(actor)
    await this.#settle()
    const steps = [
      ...Array.from({ length: 4 }, () => async () => this.#publish(this.#pick(this.#running))),
      () => this.#subscribe(this.#pick(this.#running)),
      () => this.#setSpeed(),
      () => this.#cancel(),
      () => this.#end(),
      () => this.#replace(),
      () => (this.#cut === undefined ? this.#cutOff() : this.#settle()),
    ]
    for (let i = 0; i < this.#size.steps; i++) {
      await this.#pick(steps)!()
      if (this.#random.chance(0.3)) await this.#world.tick()
    }
    await this.#settle()
  }

  /** The gateway is never cut off or ended. */
  get #gateway(): Actor {
    return this.#actors[0]!
  }

  /** The actors that take commands now. */
  get #running(): Actor[] {
    return this.#actors.filter(({ hasEnded, top }) => !hasEnded && (this.#world.runsWhileCut || top !== this.#cut?.top))
  }

  #pick<T>(values: readonly T[]): T | undefined {
    return values[this.#random.int(values.length)]
  }

  async #ask<C extends keyof Commands>(actor: Actor, command: C, ...args: Parameters<Commands[C]>): Promise<unknown> {
    if (actor.kind !== 'child') return await actor.top.perform(command, args)
    return await actor.top.perform('inChild', [actor.name, command, args])
  }

  async #start(kind: Actor['kind']): Promise<void> {
    const name = `${kind}-${this.#actors.length}`
    const parent = this.#pick(this.#running.filter((actor) => actor.kind === 'root'))
    this.steps.push(`start ${name}${kind === 'child' ? ` under ${parent!.name}` : ''}`)
    let top: Top
    if (kind === 'child') {
      top = parent!.top
      await top.perform('startChild', [name])
    } else if (kind === 'guest')
      top = await this.#world.start(name, { join: (await this.#ask(this.#gateway, 'invite')) as string })
    else {
      const drain = this.#random.chance(0.5) ? { drainMs: 30_000 } : {}
      top = await this.#world.start(name, { isGateway: this.#actors.length === 0, ...drain })
      for (const other of this.#running.filter((actor) => actor.kind === 'root'))
        await this.#until(`${name} and ${other.name} know each other`, async () => {
          return (await top.perform('knows', [other.name])) === true && (await this.#ask(other, 'knows', name)) === true
        })
    }
    const none = Array.from({ length: this.#topics }, () => 0)
    const counts = { started: none, finished: none, flushed: none }
    this.#actors.push({ name, kind, top, ...counts, busy: Promise.resolve(), hasEnded: false })
  }

  async #replace(): Promise<void> {
    if (this.#cut !== undefined || this.#running.length >= 5) return
    await this.#start(this.#pick(KINDS)!)
    await this.#subscribe(this.#actors.at(-1))
  }

  /** Starts a burst, and does not wait for it. */
  #publish(actor: Actor | undefined): void {
    const bytes = this.#pick([0, 0, 2_000, 200_000, 1_000_000].filter((size) => size <= this.#size.burstBytes))!
    const most = Math.floor(this.#size.burstBytes / (bytes + 1_000)) || 1
    const topics = Math.min(most, this.#pick([1, this.#topics])!)
    const each = this.#pick([1, Math.floor(most / topics), 1 + this.#random.int(most / topics)])!
    this.steps.push(`${actor!.name} publishes ${each} × ${bytes} bytes on ${topics} topics`)
    this.#send(actor!, topics, each, bytes)
  }

  #send(actor: Actor, topics: number, each: number, bytes: number): void {
    const counts = actor.started.map((count, i) => (i < topics ? count + each : count))
    actor.started = counts
    actor.busy = actor.busy.then(async () => {
      await this.#ask(actor, 'publish', topics, each, bytes)
      if (!actor.hasEnded) actor.finished = counts
    })
    // Its failure is read later, unless the actor is killed.
    actor.busy.catch(() => {})
  }

  async #subscribe(actor: Actor | undefined): Promise<void> {
    const topics = Math.min(
      this.#pick([1, this.#topics, this.#topics])!,
      actor!.kind === 'guest' ? GUEST_TOPICS : Infinity,
    )
    const [id, buffer] = [this.#nextId++, this.#pick([3, 100_000, 100_000])!]
    this.steps.push(`${actor!.name} starts reader ${id} of ${topics} topics with a buffer of ${buffer}`)
    // It would otherwise wait for the silent root in real time.
    if (this.#cut !== undefined) await this.#untilDeclaredDead()
    await this.#ask(actor!, 'subscribe', id, topics, buffer)
    // A subscription made in a partition may count messages from before it.
    const excluded = new Map(this.#cut === undefined ? this.#actors.map((one) => [one, one.flushed]) : [])
    this.#readers.push({
      id,
      actor: actor!,
      excluded,
      optional: new Map(this.#actors.map((one) => [one, one.started])),
    })
  }

  #pickReader(): Reader | undefined {
    return this.#pick(this.#readers.filter(({ actor }) => this.#running.includes(actor)))
  }

  async #setSpeed(): Promise<void> {
    const [reader, speed] = [this.#pickReader(), this.#pick(['slow', 'blocking', 'paused'] as const)!]
    if (reader === undefined) return
    this.steps.push(`reader ${reader.id} is ${speed}`)
    await this.#ask(reader.actor, 'setSpeed', reader.id, speed)
  }

  async #cancel(): Promise<void> {
    const reader = this.#pickReader()
    if (reader === undefined || reader.id === 0) return
    this.steps.push(`reader ${reader.id} is cancelled`)
    this.#readers = this.#readers.filter((other) => other !== reader)
    await this.#ask(reader.actor, 'cancel', reader.id)
  }

  async #cutOff(): Promise<void> {
    const root = this.#pick(this.#running.filter((actor) => actor.kind === 'root' && actor !== this.#gateway))
    if (root === undefined) return
    const isLong = this.#random.chance(0.6)
    this.steps.push(`${root.name} is cut off${isLong ? ' until it counts as dead' : ''}`)
    this.heal = root.top.cut()
    this.#cut = root
    if (isLong) await this.#untilDeclaredDead()
    this.#publish(this.#pick(this.#running))
  }

  async #untilDeclaredDead(): Promise<void> {
    const cut = this.#cut!
    for (const root of this.#running.filter(({ kind }) => kind === 'root')) {
      const { name } = root === cut ? this.#gateway : cut
      await this.#until(`${root.name} counts ${name} as dead`, async () => !(await this.#ask(root, 'knows', name)))
    }
  }

  async #end(): Promise<void> {
    // A publisher that ends in a partition cannot tell the other side.
    if (this.#cut !== undefined) await this.#settle()
    const actor = this.#pick(this.#running.filter((one) => one !== this.#gateway))
    if (actor === undefined) return
    const how = this.#pick<Ending>(['leave', 'drain', 'SIGTERM', 'kill'])!
    const ending = this.#running.filter((one) => one === actor || (actor.kind === 'root' && one.top === actor.top))
    if (this.#random.chance(0.8)) this.#publish(this.#pick(ending))
    this.steps.push(`${actor.name} ends: ${how}`)
    if (how !== 'kill') await Promise.all(ending.map(({ busy }) => busy))
    for (const one of ending) {
      one.hasEnded = true
      if (how === 'kill') one.finished = one.flushed
    }
    this.#readers = this.#readers.filter((reader) => !reader.actor.hasEnded)
    const ended = actor.kind === 'child' ? actor.top.perform('endChild', [actor.name, how]) : actor.top.end(how)
    let isOver = false
    void Promise.allSettled([ended]).then(() => {
      isOver = true
    })
    await this.#until(`${actor.name} has ended`, async () => isOver)
    await ended
  }

  /** Heals the cut, lets all readers catch up, and checks the law. */
  async #settle(): Promise<void> {
    this.steps.push('heal and check')
    this.heal?.()
    this.#cut = undefined
    this.heal = undefined
    for (const { id, actor } of this.#readers) await this.#ask(actor, 'setSpeed', id, 'fast')
    // Each reader has topic 0, so this also waits until all can reach each other.
    for (const actor of this.#running) this.#send(actor, 1, 1, 0)
    for (const actor of this.#running) await actor.busy
    for (const reader of this.#readers) {
      let lack: string | undefined
      await this.#until(
        () => lack!,
        async () => {
          lack = this.#check(reader, (await this.#ask(reader.actor, 'report', reader.id)) as Seen[])
          return lack === undefined
        },
      )
    }
    for (const actor of this.#running) {
      await this.#ask(actor, 'flush')
      actor.flushed = actor.finished
    }
  }

  /** Returns what a reader still lacks. @throws if it has seen too much, or in the wrong order */
  #check({ id, optional, excluded }: Reader, report: readonly Seen[]): string | undefined {
    for (const [topic, { received, missed, fault }] of report.entries()) {
      let [least, most] = [0, 0]
      for (const actor of this.#actors) {
        least += Math.max(0, actor.finished[topic]! - (optional.get(actor)?.[topic] ?? 0))
        most += actor.started[topic]! - (excluded.get(actor)?.[topic] ?? 0)
      }
      const seen = `reader ${id} of topic ${topic} got ${received} and missed ${missed}, of ${least} to ${most}`
      // JSON turns an unknown number into null.
      if (fault !== undefined || !Number.isFinite(missed) || received + missed > most)
        throw new Error(`${seen}: ${fault ?? 'too many'}`)
      if (received + missed < least) return seen
    }
    return undefined
  }

  async #until(what: string | (() => string), holds: () => Promise<boolean>): Promise<void> {
    const end = performance.now() + deadline(20_000)
    while (!(await holds())) {
      if (performance.now() > end) throw new Error(`timed out: ${typeof what === 'string' ? what : what()}`)
      await this.#world.tick()
    }
  }
}
