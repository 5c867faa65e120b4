// A page edits two keys while its network, its login, the store and the service's instances fail at random.
import type { IncomingMessage } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, type WebMesh } from '../../../web/index.ts'
import { links, refuse, SWITCHED } from '../../durable/fixtures/switched-store.ts'
import { between, pick, type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import { deadline } from '../../support/headroom.ts'
import { fill, notes } from './fixtures/notes.ts'
import { openLink } from './link.ts'
import { CAN, captureLog, collect, openService } from './support.ts'

const KEYS = ['left', 'right']
const TOKEN_MS = 2_000

type Link = Awaited<ReturnType<typeof openLink>>

/** The instances of a service, each a gateway and a replica. */
class Instances {
  readonly #mesh: TestMesh
  readonly #running: { actor: TestActor; service: Awaited<ReturnType<typeof openService>> }[] = []
  #started = 0

  constructor(mesh: TestMesh) {
    this.#mesh = mesh
  }

  get names(): string[] {
    return this.#running.map(({ actor }) => actor.name)
  }

  async start() {
    const name = `web-${++this.#started}`
    const actor = await this.#mesh.startActor(name, { modules: [notes], store: SWITCHED, drainMs: 200 })
    const instance = { actor, service: await openService(actor, { authenticate }) }
    this.#running.push(instance)
    return instance
  }

  async replaceOldest(link: Link, end: 'leave' | 'die'): Promise<void> {
    link.port = (await this.start()).service.port
    const { actor, service } = this.#running.shift()!
    await actor[end]()
    await service[Symbol.asyncDispose]()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { service } of this.#running) await service[Symbol.asyncDispose]()
  }
}

/** A token is the time at which it expires. */
function authenticate({ url }: IncomingMessage) {
  const expires = Number(new URL(url!, 'http://host').searchParams.get('token'))
  return expires > Date.now() ? { user: 'ada', can: CAN, expires } : undefined
}

/** The calls of a page to one key, and what it was told of each. */
class Editor {
  readonly saved: number[] = []
  /** Those that the page has given up on. */
  readonly unsure = new Set<number>()
  readonly calls: Promise<void>[] = []
  readonly faults: string[] = []
  readonly note
  readonly watch

  constructor(page: WebMesh, key: string) {
    this.note = page.entity<typeof notes>('note', key).with({ timeoutMs: deadline(60_000) })
    this.watch = collect(page.entity<typeof notes>('note', key).watch())
  }

  edit(random: Rng): void {
    const number = this.calls.length
    const name = pick(random, ['editSlowly', 'refuse', 'peek', ...Array<'edit'>(12).fill('edit')] as const)!
    const isImpatient = random() < 0.05
    const options = isImpatient
      ? { timeoutMs: wholeBetween(random, 1, 100) }
      : random() < 0.1
        ? { id: `${number}` }
        : {}
    const note = this.note.with(options)
    const onSaved = (): void => {
      if (name === 'peek') return
      this.saved.push(number)
      if (!isImpatient && !this.watch.seen.at(-1)?.edits.includes(number)) this.faults.push(`${number} is not shown`)
    }
    const onFailed = (error: Error & { code?: string }): void => {
      if (isImpatient && error.code === 'DEADLINE_EXCEEDED') this.unsure.add(number)
      else if (name !== 'refuse' || error.code !== 'REMOTE_ACTOR_ERROR') this.faults.push(`${number}: ${error.message}`)
    }
    this.calls.push((name === 'peek' ? note.run(name) : note.run(name, number)).then(onSaved, onFailed))
  }
}

async function expectLaws({ calls, note, watch, faults, saved, unsure }: Editor): Promise<void> {
  await Promise.all(calls)
  // It closes the calls that the page has given up on.
  await note.run('edit', calls.length)
  const state = await note.read()
  const edits = state.edits.slice(0, -1)
  expect(faults).toEqual([])
  expect(edits).toEqual([...new Set(edits)].sort((a, b) => a - b))
  expect(edits.filter((number) => !unsure.has(number))).toEqual(saved.toSorted((a, b) => a - b))
  expect(watch.seen.at(-1)).toEqual(state)
  for (const seen of watch.seen) expect(seen.edits).toEqual(state.edits.slice(0, seen.edits.length))
}

function faultsOf(link: Link, instances: Instances, random: Rng): (() => Promise<void>)[] {
  const pause = () => delay(between(random, 5, 300))
  return [
    async function cut() {
      link.cut()
    },
    async function stall() {
      link.stall()
      await pause()
      link.resume()
    },
    async function lateDelivery() {
      link.stall()
      await delay(between(random, 5, 50))
      link.dropPage()
      await delay(between(random, 100, 600))
      link.resume()
    },
    async function offline() {
      link.isOffline = true
      link.cut()
      await pause()
      link.isOffline = false
    },
    async function storeAway() {
      links.set(pick(random, instances.names)!, { before: refuse })
      await pause()
      links.clear()
    },
    async function slowStore() {
      links.set(pick(random, instances.names)!, { before: () => delay(between(random, 0, 60)) })
      await pause()
      links.clear()
    },
    () => instances.replaceOldest(link, 'leave'),
    () => instances.replaceOldest(link, 'die'),
  ]
}

/** Each call commits once and in order, and the watch ends equal to the state. */
export async function editThroughFaults(seed: number, faultCount: number): Promise<void> {
  const [ofFaults, ofEdits] = [seeded(seed), seeded(~seed)]
  using _log = captureLog()
  await using mesh = await openTestMesh()
  await using instances = new Instances(mesh)
  await instances.start()
  await using link = await openLink((await instances.start()).service.port)
  using page = await joinMesh({ url: async () => `${link.url}?token=${Date.now() + deadline(TOKEN_MS)}` })
  // With these items, changes travel as differences.
  for (const key of KEYS) await mesh.act(() => notes.get(`${seed} ${key}`).run(fill, Array(100).fill('an item')))
  const editors = KEYS.map((key) => new Editor(page, `${seed} ${key}`))

  const typing = setInterval(() => {
    const editor = pick(ofEdits, editors)!
    for (let left = ofEdits() < 0.1 ? 12 : 1; left > 0; left--) editor.edit(ofEdits)
  }, 15)
  try {
    const all = faultsOf(link, instances, ofFaults)
    for (let count = 0; count < faultCount; count++) {
      await pick(ofFaults, all)!()
      await delay(between(ofFaults, 0, 400))
    }
  } finally {
    clearInterval(typing)
  }
  for (const editor of editors) await expectLaws(editor)
  expect(page.status).toBe('connected')
}
